sources = files(
  'direct_sender.cc',
  'read_ahead.cc',
  'send_pipe.cc',
  'send_queue.cc',
  'send_turns.cc',
)
