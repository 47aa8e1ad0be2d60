sources = files(
  'background.cc',
  'compactor.cc',
  'strays.cc',
)
