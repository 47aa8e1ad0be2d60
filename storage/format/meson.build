sources = files(
  'checkpoint.cc',
  'durable_marks.cc',
  'index_file.cc',
  'journal_file.cc',
  'leader_epochs.cc',
  'meta_properties.cc',
  'offset_index.cc',
  'placeholders.cc',
  'tier_marker.cc',
  'time_index.cc',
  'transaction_index.cc',
)
