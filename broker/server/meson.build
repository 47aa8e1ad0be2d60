sources = files(
  'server.cc',
  'server_stop.cc',
)
