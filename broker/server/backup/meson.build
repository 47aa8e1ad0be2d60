sources = files('catalog_backup.cc', 'guarded_store.cc', 'store_ownership.cc')
