cli_security_sources = files(
  'acl.cc',
  'acl_options.cc',
  'quota.cc',
  'token.cc',
  'user.cc',
)
