sources = files(
  'delayed_fetch.cc',
  'fetch_part.cc',
  'fetch_session.cc',
  'fetch_subscription.cc',
  'fetch_wait.cc',
  'partition_read.cc',
  'pipelined_fetch.cc',
  'replica_reads.cc',
  'subscribed_reads.cc',
  'session_watches.cc',
  'shelved_fetch.cc',
  'timestamp_lookup.cc',
)
