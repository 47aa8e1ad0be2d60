sources = files(
  'server.cc',
  'server_shard.cc',
  'server_stop.cc',
)
