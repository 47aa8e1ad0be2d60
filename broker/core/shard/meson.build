sources = files(
  'broker_shard.cc',
  'shard_calls.cc',
)
