sources = files(
  'delete_records.cc',
  'describe_producers.cc',
  'fetch.cc',
  'list_offsets.cc',
  'metadata.cc',
  'offset_for_leader_epoch.cc',
  'produce.cc',
)
