sources = files(
  'log_events.cc',
  'partition_files.cc',
  'remote_join.cc',
  'remote_prefix.cc',
  'resume_point_file.cc',
  'segment_renames.cc',
  'start_snapshots.cc',
)
