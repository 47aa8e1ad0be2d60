sources = files(
  'group.cc',
  'heartbeat.cc',
  'records.cc',
  'replay.cc',
  'share_groups.cc',
  'simple_assignor.cc',
  'state_calls.cc',
  'state_changes.cc',
  'state_partitions.cc',
  'target.cc',
)
