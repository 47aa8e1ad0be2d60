sources = files(
  'kept_metadata.cc',
  'kept_records.cc',
  'metadata_record.cc',
  'partition_state.cc',
  'placement.cc',
  'replay.cc',
  'replay_records.cc',
  'snapshot.cc',
  'snapshot_file.cc',
  'topology.cc',
)
