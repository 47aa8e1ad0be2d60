sources = files(
  'share_acknowledge.cc',
  'share_fetch.cc',
  'share_request.cc',
)
