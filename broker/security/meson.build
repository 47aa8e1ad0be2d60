sources = files(
  'cipher_suites.cc',
  'handshake_probe.cc',
  'listener_tls.cc',
  'principal_mapping.cc',
  'server_keys.cc',
  'store_files.cc',
)
