sources = files(
  'catch_up_backlog.cc',
  'fetch_admission.cc',
  'fetcher.cc',
  'followed_partition.cc',
  'follower_session.cc',
  'follower_shard.cc',
  'held_responses.cc',
  'log_healer.cc',
  'offset_requests.cc',
  'missed_deletions.cc',
  'remote_rebuild.cc',
  'repair_round.cc',
)
