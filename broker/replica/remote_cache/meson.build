sources = files(
  'aborted_search.cc',
  'chunk_cache.cc',
  'chunk_disk_work.cc',
  'chunk_file.cc',
  'chunk_layout.cc',
  'download_waits.cc',
  'index_cache.cc',
  'reader_shares.cc',
  'remote_reader.cc',
)
