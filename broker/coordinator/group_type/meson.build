sources = files(
  'group.cc',
  'group_events.cc',
)
