sources = files(
  'local_transaction_channel.cc',
  'server.cc',
  'server_shard.cc',
  'server_stop.cc',
  'transaction_recovery.cc',
)
