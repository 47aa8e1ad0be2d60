sources = files(
  'metadata_publisher.cc',
  'metadata_replay.cc',
  'topic_remote_metadata.cc',
)
