sources = files(
  'log_findings.cc',
  'log_invariants.cc',
  'log_tiering.cc',
  'segment_list.cc',
)
