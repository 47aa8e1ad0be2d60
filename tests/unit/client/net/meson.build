unit_programs += {
  'name' : 'client_net',
  'folder' : 'client/net',
  'files' : ['cluster_test.cc', 'config_test.cc', 'connection_test.cc', 'runtime_test.cc', 'tls_config_test.cc'],
  'uses' : client_net_dep,
}
