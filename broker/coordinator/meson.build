sources = files(
  'coordinator_partition.cc',
  'java_string.cc',
  'log_replay.cc',
  'loop_environment.cc',
  'partition_log.cc',
  'record_buffer.cc',
)
