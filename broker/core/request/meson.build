sources = files(
  'reply.cc',
  'request.cc',
  'request_events.cc',
  'request_log.cc',
  'request_memory.cc',
)
