sources = files(
  'envelope.cc',
  'forwarder.cc',
)
