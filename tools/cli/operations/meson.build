cli_operations_sources = files(
  'cluster_format.cc',
  'cluster_reader.cc',
  'topic_selection.cc',
)
