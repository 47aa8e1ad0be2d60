sources = files(
  'local_transaction_channel.cc',
  'lockout_warnings.cc',
  'server.cc',
  'server_shard.cc',
  'server_stop.cc',
  'transaction_recovery.cc',
)
