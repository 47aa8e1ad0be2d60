sources = files(
  'close_reason.cc',
  'descriptors.cc',
  'notices.cc',
  'request_metrics.cc',
  'tls_facts.cc',
)
