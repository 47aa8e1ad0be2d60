sources = files(
  'adoptions.cc',
  'directory_assigner.cc',
  'directory_shard.cc',
  'election_guard.cc',
  'log_mover.cc',
  'replica_health.cc',
)
