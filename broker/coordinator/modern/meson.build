sources = files('metadata_hash.cc')
