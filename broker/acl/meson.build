sources = files('acl_store.cc')
