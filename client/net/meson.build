sources = files(
  'api_versions.cc',
  'broker_monitor.cc',
  'buffers.cc',
  'cluster.cc',
  'connection.cc',
  'kerberos_exchange.cc',
  'sasl_authenticator.cc',
  'token_source.cc',
  'topic_update.cc',
)
