sources = files(
  'buffer_pool.cc',
  'cores.cc',
  'file_system.cc',
  'loop.cc',
  'shard.cc',
  'timer_wheel.cc',
  'turn_line.cc',
)
