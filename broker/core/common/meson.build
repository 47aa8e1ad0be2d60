sources = files(
  'close_reason.cc',
  'descriptors.cc',
  'limit_log.cc',
  'notices.cc',
  'request_metrics.cc',
  'shutdown_progress.cc',
  'tls_facts.cc',
)
