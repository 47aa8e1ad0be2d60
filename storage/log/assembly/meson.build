sources = files(
  'log.cc',
  'log_lifetime.cc',
  'shard_storage.cc',
)
