sources = files(
  'broker_shard.cc',
  'connection_order.cc',
  'shard_calls.cc',
  'stall_reporter.cc',
)
