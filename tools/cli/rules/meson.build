cli_rules_sources = files(
  'cluster_problems.cc',
  'cluster_state.cc',
  'group_lag.cc',
  'loss_plan.cc',
  'recovery_plan.cc',
  'move_pace.cc',
  'name_warnings.cc',
  'perf_rounds.cc',
  'replica_planner.cc',
  'replica_removal.cc',
  'retention_change.cc',
  'whole_number.cc',
)
