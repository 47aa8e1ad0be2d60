sources = files(
  'background.cc',
  'compactor.cc',
  'producer_expiry.cc',
  'strays.cc',
)
