sources = files(
  'background.cc',
  'compaction_warnings.cc',
  'compactor.cc',
  'strays.cc',
)
