sources = files(
  'cluster_transaction_channel.cc',
  'kept_journals.cc',
  'local_transaction_channel.cc',
  'member_startup.cc',
  'server.cc',
  'server_shard.cc',
  'server_stop.cc',
  'share_state_router.cc',
  'transaction_recovery.cc',
)
