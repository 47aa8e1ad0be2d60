sources = files(
  'arena.cc',
  'json_dump.cc',
  'wire.cc',
)
