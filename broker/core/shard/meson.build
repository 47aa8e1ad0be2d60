sources = files(
  'broker_shard.cc',
)
