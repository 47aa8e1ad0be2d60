sources = files(
  'group.cc',
  'group_events.cc',
  'group_tasks.cc',
)
