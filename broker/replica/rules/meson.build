sources = files(
  'election_rules.cc',
  'follow_state.cc',
  'follower_rules.cc',
  'healing_rules.cc',
  'pipeline_rules.cc',
  'recovery_rules.cc',
  'refill_rules.cc',
  'replica_condition.cc',
)
