sources = files(
  'acceptor.cc',
  'gssapi_mechanism.cc',
  'name_rules.cc',
  'provider.cc',
  'replay_cache.cc',
  'ticket_service.cc',
)
