sources = files(
  'publication.cc',
  'retired_catalogs.cc',
)
