sources = files(
  'deletion_rules.cc',
  'log_start_sync.cc',
  'partition_cleaner.cc',
  'partition_copier.cc',
  'remote_chain.cc',
  'segment_copy.cc',
  'segment_deletion.cc',
  'tiered_partition.cc',
  'tiering_shard.cc',
)
