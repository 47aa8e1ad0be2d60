sources = files(
  'election_risk.cc',
  'fast_failover.cc',
  'peer_watch.cc',
)
