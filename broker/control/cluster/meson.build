sources = files(
  'broker_lifecycle.cc',
  'generations.cc',
  'history_check.cc',
  'join_checks.cc',
  'member_directories.cc',
  'membership.cc',
  'metadata_copy.cc',
  'metadata_observer.cc',
  'observed_log.cc',
  'producer_id_blocks.cc',
  'shard_probes.cc',
)
