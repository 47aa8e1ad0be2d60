sources = files(
  'delayed_fetch.cc',
  'fetch_part.cc',
  'fetch_session.cc',
  'fetch_wait.cc',
  'shelved_fetch.cc',
  'timestamp_lookup.cc',
)
