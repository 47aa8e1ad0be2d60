sources = files(
  'publication.cc',
)
