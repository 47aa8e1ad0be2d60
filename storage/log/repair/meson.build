sources = files(
  'log_repair.cc',
  'log_verification.cc',
  'lost_markers.cc',
  'range_copy.cc',
  'segment_install.cc',
  'segment_splice.cc',
)
