sources = files(
  'check.cc',
  'log.cc',
  'printable.cc',
  'result.cc',
  'uuid.cc',
)
