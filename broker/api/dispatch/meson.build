sources = files(
  'api_versions.cc',
  'dispatch.cc',
  'forwarded.cc',
  'sasl_authenticate.cc',
  'sasl_handshake.cc',
)
