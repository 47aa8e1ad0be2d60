sources = files(
  'isr_sender.cc',
  'isr_shard.cc',
  'replication_throttle.cc',
)
