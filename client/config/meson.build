sources = files(
  'client_config.cc',
  'errors.cc',
  'kerberos_login.cc',
  'librdkafka_properties.cc',
  'properties.cc',
  'property_reader.cc',
  'sasl_config.cc',
  'tls_config.cc',
  'tls_renewal.cc',
  'token_endpoint.cc',
)
