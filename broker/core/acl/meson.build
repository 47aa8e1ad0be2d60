sources = files(
  'acl_binding.cc',
  'acl_scan.cc',
  'acl_store.cc',
  'host_key.cc',
)
