sources = files(
  'group_events.cc',
)
