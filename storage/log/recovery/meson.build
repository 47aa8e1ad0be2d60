sources = files(
  'loaded_log.cc',
  'log_inspection.cc',
  'recovery.cc',
)
