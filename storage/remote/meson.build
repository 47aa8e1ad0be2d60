sources = files(
  'backup_format.cc',
  'history_choice.cc',
  'index_download.cc',
  'manifest.cc',
  'metadata_snapshot.cc',
  'object_names.cc',
  'owner_record.cc',
  'remote_record.cc',
  'remote_segment.cc',
  'remote_segments.cc',
  'transformed_segments.cc',
)
remote_uses += dependency('nlohmann_json')
