sources = files(
  'acquired_reader.cc',
  'buffered_locks.cc',
  'share_config.cc',
  'share_consumer.cc',
  'share_core.cc',
  'share_fetcher.cc',
  'share_membership.cc',
  'share_session.cc',
)
