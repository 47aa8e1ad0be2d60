sources = files(
  'metadata_batches.cc',
  'metadata_publisher.cc',
  'metadata_replay.cc',
  'replay_snapshots.cc',
  'topic_remote_metadata.cc',
)
