sources = files(
  'cipher_suites.cc',
  'key_store.cc',
  'listener_tls.cc',
  'pem_text.cc',
  'principal_mapping.cc',
  'store_files.cc',
  'subject_name.cc',
)
