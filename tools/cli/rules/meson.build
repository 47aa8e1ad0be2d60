cli_rules_sources = files(
  'cluster_problems.cc',
  'cluster_state.cc',
  'group_lag.cc',
  'replica_planner.cc',
)
