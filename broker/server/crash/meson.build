sources = files(
  'crash_handler.cc',
  'crash_report.cc',
  'signal_stacks.cc',
  'stack_trace.cc',
)
