sources = files(
  'helper_limits.cc',
  'helper_threads.cc',
  'helper_turns.cc',
  'worker_signal.cc',
)
