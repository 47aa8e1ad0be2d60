sources = files(
  'batch_scanner.cc',
  'damage_survey.cc',
  'descriptor_cache.cc',
  'kept_files.cc',
  'loss_marker.cc',
  'read_windows.cc',
  'segment.cc',
  'segment_indexes.cc',
  'segment_rewrite.cc',
  'segment_window.cc',
  'timestamp_search.cc',
  'whole_batches.cc',
)
