sources = files(
  'assignment.cc',
  'caller.cc',
  'consumer.cc',
  'consumer_config.cc',
  'consumer_core.cc',
  'fetch_session.cc',
  'fetcher.cc',
  'fetcher_fetches.cc',
  'fetcher_lookups.cc',
  'queries.cc',
  'record_reader.cc',
)
