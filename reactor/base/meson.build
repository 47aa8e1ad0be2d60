sources = files(
  'base64.cc',
  'check.cc',
  'event_log.cc',
  'java_properties.cc',
  'json_string.cc',
  'log.cc',
  'log_format.cc',
  'nearest_name.cc',
  'printable.cc',
  'result.cc',
  'text_encoding.cc',
  'uuid.cc',
)
