sources = files(
  'buffer_pool.cc',
  'cores.cc',
  'file_system.cc',
  'loop.cc',
  'shard.cc',
  'stall_monitor.cc',
  'time_slice.cc',
  'timer_wheel.cc',
  'turn_line.cc',
  'work_budget.cc',
  'work_name.cc',
)
