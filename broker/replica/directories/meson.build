sources = files(
  'adoptions.cc',
  'directory_assigner.cc',
  'directory_shard.cc',
  'election_guard.cc',
  'handover.cc',
  'log_mover.cc',
  'other_copies.cc',
  'refill_budget.cc',
  'refills.cc',
  'removed_replicas.cc',
  'replica_health.cc',
)
