sources = files('tiered_storage.cc')
