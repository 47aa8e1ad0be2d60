sources = files(
  'api_versions.cc',
  'dispatch.cc',
  'sasl_authenticate.cc',
  'sasl_handshake.cc',
)
