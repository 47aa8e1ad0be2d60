sources = files(
  'cached_range.cc',
  'direct_sender.cc',
  'lazy_sender.cc',
  'read_ahead.cc',
  'send_pipe.cc',
  'send_queue.cc',
  'send_turns.cc',
)
