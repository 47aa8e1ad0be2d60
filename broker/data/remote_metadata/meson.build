sources = files(
  'metadata_publisher.cc',
  'metadata_replay.cc',
  'metadata_source.cc',
  'topic_remote_metadata.cc',
)
