sources = files(
  'alter_share_group_offsets.cc',
  'delete_share_group_offsets.cc',
  'describe_share_group_offsets.cc',
  'lag_reader.cc',
  'share_group_describe.cc',
  'share_group_heartbeat.cc',
)
