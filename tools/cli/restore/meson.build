cli_restore_sources = files(
  'restore_bucket.cc',
  'restore_command.cc',
  'restore_files.cc',
  'restore_owner.cc',
  'restore_plan.cc',
  'restore_report.cc',
)
