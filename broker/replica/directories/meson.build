sources = files(
  'adoptions.cc',
  'demotions.cc',
  'directory_assigner.cc',
  'directory_shard.cc',
  'election_guard.cc',
  'log_mover.cc',
  'other_copies.cc',
  'refill_budget.cc',
  'refills.cc',
  'replica_health.cc',
)
