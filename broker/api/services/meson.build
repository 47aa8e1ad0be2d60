sources = files(
  'authorized_operations.cc',
)
