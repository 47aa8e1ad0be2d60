sources = files(
  'checkpoints.cc',
  'partition.cc',
  'partition_set.cc',
  'watch_turns.cc',
)
