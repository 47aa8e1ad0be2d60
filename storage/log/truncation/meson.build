sources = files(
  'log_cut.cc',
  'log_truncation.cc',
)
