sources = files(
  'broker_shard.cc',
  'connection_order.cc',
  'freeze_watch.cc',
  'shard_calls.cc',
  'stall_log.cc',
  'stall_reporter.cc',
)
