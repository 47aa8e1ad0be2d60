sources = files(
  'listening.cc',
  'tls_watch.cc',
)
