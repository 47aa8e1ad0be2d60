sources = files(
  'active_producers.cc',
  'log_producers.cc',
  'segment_scan.cc',
  'transaction_check.cc',
  'transaction_replay.cc',
)
