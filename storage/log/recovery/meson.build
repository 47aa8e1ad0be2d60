sources = files(
  'loaded_log.cc',
  'log_inspection.cc',
  'loss_gate.cc',
  'recovery.cc',
)
