sources = files(
  'descriptor_cache.cc',
  'kept_files.cc',
  'read_windows.cc',
  'segment.cc',
  'segment_indexes.cc',
  'segment_rewrite.cc',
  'timestamp_search.cc',
)
