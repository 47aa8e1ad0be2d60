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
# ApiVersions requests report the library's version.
client_uses = declare_dependency(
  dependencies : client_uses,
  compile_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
)
