sources = files(
  'coordinator_lookup.cc',
  'coordinator_partition.cc',
  'coordinator_shard.cc',
  'java_string.cc',
  'log_replay.cc',
  'partition_log.cc',
  'record_buffer.cc',
  'shard_environment.cc',
  'state_machine.cc',
  'stepped_batch.cc',
)
