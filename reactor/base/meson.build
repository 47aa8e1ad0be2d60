sources = files(
  'check.cc',
  'event_log.cc',
  'java_properties.cc',
  'log.cc',
  'log_format.cc',
  'nearest_name.cc',
  'printable.cc',
  'result.cc',
  'text_encoding.cc',
  'uuid.cc',
)
