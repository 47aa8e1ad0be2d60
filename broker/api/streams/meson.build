sources = files(
  'streams_group_describe.cc',
  'streams_group_heartbeat.cc',
  'streams_group_topology_description_update.cc',
)
