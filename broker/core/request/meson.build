sources = files(
  'first_topic.cc',
  'reply.cc',
  'rejection_reason.cc',
  'request.cc',
  'request_encoding.cc',
  'request_events.cc',
  'request_log.cc',
  'request_memory.cc',
  'request_pool.cc',
  'slow_requests.cc',
)
