sources = files(
  'loaded_log.cc',
  'load_plan.cc',
  'log_evidence.cc',
  'log_inspection.cc',
  'recovery.cc',
)
