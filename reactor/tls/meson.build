sources = files(
  'client_trust.cc',
  'dialer.cc',
  'handshake_line.cc',
  'make_stream.cc',
  'tls_context.cc',
  'tls_sender.cc',
  'tls_session.cc',
  'tls_stream.cc',
)
