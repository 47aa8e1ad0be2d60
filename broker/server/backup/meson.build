sources = files('catalog_backup.cc')
