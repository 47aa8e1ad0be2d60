sources = files(
  'log_compaction.cc',
  'log_swap.cc',
  'retention.cc',
)
