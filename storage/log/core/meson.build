sources = files(
  'log_findings.cc',
  'segment_list.cc',
)
