sources = files(
  'checkpoints.cc',
  'directory_choice.cc',
  'isr_state.cc',
  'log_opener.cc',
  'log_reloader.cc',
  'partial_reads.cc',
  'partition.cc',
  'partition_set.cc',
  'partition_set_cluster.cc',
  'replica.cc',
  'stall_watch.cc',
  'watch_turns.cc',
)
