unit_programs += {
  'name' : 'client_net',
  'folder' : 'client/net',
  'files' : ['cluster_test.cc', 'config_test.cc', 'connection_test.cc', 'runtime_test.cc', 'tls_config_test.cc'],
  'uses' : client_net_dep,
}
unit_programs += {
  'name' : 'client_sasl',
  'folder' : 'client/net',
  'files' : ['fork_test.cc', 'librdkafka_test.cc', 'sasl_test.cc'],
  'uses' : client_dep,
}
# The sanitizers bring their own allocator, so allocations cannot be counted under them.
if not sanitized
  unit_programs += {
    'name' : 'client_net_allocation',
    'folder' : 'client/net',
    'files' : ['allocation_test.cc'],
    'uses' : client_net_dep,
  }
endif
