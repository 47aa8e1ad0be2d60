sources = files(
  'check.cc',
  'java_properties.cc',
  'log.cc',
  'nearest_name.cc',
  'printable.cc',
  'result.cc',
  'uuid.cc',
)
