sources = files(
  'loaded_log.cc',
  'load_plan.cc',
  'log_evidence.cc',
  'log_inspection.cc',
  'loss_gate.cc',
  'recovery.cc',
)
