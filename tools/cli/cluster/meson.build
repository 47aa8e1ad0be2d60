cli_cluster_sources = files(
  'broker_checks.cc',
  'broker_log_dirs.cc',
  'cluster_status.cc',
  'drain_cordon.cc',
  'move_commands.cc',
  'move_plan.cc',
  'move_runner.cc',
  'move_throttle.cc',
  'partition_elect.cc',
  'unclean_election.cc',
)
