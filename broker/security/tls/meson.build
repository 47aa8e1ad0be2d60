sources = files(
  'cipher_suites.cc',
  'crl.cc',
  'crl_cache.cc',
  'crl_loader.cc',
  'handshake_probe.cc',
  'http_options.cc',
  'java_regex.cc',
  'listener_tls.cc',
  'principal_mapping.cc',
  'renewal_check.cc',
  'server_keys.cc',
  'store_files.cc',
)
