cli_operations_sources = files(
  'cluster_format.cc',
  'cluster_reader.cc',
  'deletion_count.cc',
  'deletion_warnings.cc',
  'group_reader.cc',
  'lag_timer.cc',
  'load_report.cc',
  'load_sampler.cc',
  'offset_reset.cc',
  'topic_selection.cc',
)
