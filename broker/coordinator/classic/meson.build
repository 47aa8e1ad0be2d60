sources = files(
  'classic_group.cc',
  'classic_groups.cc',
  'classic_join.cc',
  'classic_member.cc',
  'classic_rebalance.cc',
  'classic_replay.cc',
  'classic_sync.cc',
  'embedded_protocol.cc',
  'group_records.cc',
)
