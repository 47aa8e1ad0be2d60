cli_rules_sources = files(
  'cluster_state.cc',
  'replica_planner.cc',
)
