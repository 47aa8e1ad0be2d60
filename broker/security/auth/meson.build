sources = files(
  'audit.cc',
  'authorize.cc',
)
