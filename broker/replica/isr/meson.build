sources = files(
  'isr_sender.cc',
  'isr_shard.cc',
  'laggard_watch.cc',
  'leader_isolation.cc',
  'replication_throttle.cc',
)
