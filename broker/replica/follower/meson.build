sources = files(
  'fetcher.cc',
  'followed_partition.cc',
  'follower_session.cc',
  'follower_shard.cc',
  'gap_repair.cc',
  'missed_deletions.cc',
  'remote_rebuild.cc',
)
