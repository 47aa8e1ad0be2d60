sources = files(
  'forwarded.cc',
  'remote_controller.cc',
)
