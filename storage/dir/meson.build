sources = files(
  'log_dir.cc',
  'log_dir_names.cc',
  'log_dir_open.cc',
  'log_dir_survey.cc',
  'log_dirs.cc',
  'log_start_checkpoint.cc',
  'log_starts.cc',
)
