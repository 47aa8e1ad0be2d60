sources = files(
  'authorize.cc',
)
