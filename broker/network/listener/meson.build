sources = files(
  'listen_error.cc',
  'listening.cc',
  'tls_watch.cc',
)
