sources = files(
  'batch_scan.cc',
  'delayed_share_fetch.cc',
  'delivery_window.cc',
  'offset_reset.cc',
  'share_fetch_part.cc',
  'share_partition.cc',
  'share_sessions.cc',
  'share_shard.cc',
  'share_subscription.cc',
)
