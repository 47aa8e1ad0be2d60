sources = files(
  'copy_acceptor.cc',
  'copy_queries.cc',
  'copy_report.cc',
  'leader_recovery.cc',
  'lost_partitions.cc',
  'recovery_shard.cc',
)
