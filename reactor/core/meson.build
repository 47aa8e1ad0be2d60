sources = files(
  'buffer_pool.cc',
  'cores.cc',
  'file_system.cc',
  'loop.cc',
  'shard.cc',
  'time_slice.cc',
  'timer_wheel.cc',
  'turn_line.cc',
  'work_budget.cc',
)
