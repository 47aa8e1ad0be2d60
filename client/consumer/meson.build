sources = files(
  'assignment.cc',
  'consumer.cc',
  'consumer_config.cc',
  'consumer_core.cc',
  'consumer_rebalance.cc',
  'fetch_session.cc',
  'fetcher.cc',
  'fetcher_fetches.cc',
  'fetcher_lookups.cc',
  'group_config.cc',
  'membership.cc',
  'record_reader.cc',
)
