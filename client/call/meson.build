sources = files(
  'caller.cc',
  'queries.cc',
)
