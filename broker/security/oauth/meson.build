sources = files(
  'initial_response.cc',
  'json.cc',
  'jwt.cc',
  'key_set.cc',
  'key_source.cc',
  'oauthbearer.cc',
  'settings.cc',
  'signature.cc',
)
