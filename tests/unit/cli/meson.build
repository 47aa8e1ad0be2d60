unit_programs += {
  'name' : 'cli',
  'folder' : 'cli',
  'files' : ['cached_test.cc', 'cluster_state_test.cc', 'group_lag_test.cc', 'loss_plan_test.cc',
             'move_pace_test.cc', 'perf_rounds_test.cc', 'recovery_plan_test.cc',
             'record_merge_test.cc', 'replica_planner_test.cc', 'replica_removal_test.cc',
             'name_warnings_test.cc', 'retention_change_test.cc', 'whole_number_test.cc',
             'balancing_test.cc', 'offset_csv_test.cc', 'write_rate_test.cc'],
  'uses' : declare_dependency(link_with : cli_rules_lib, dependencies : [client_uses, broker_dep]),
}
unit_programs += {
  'name' : 'cli_log',
  'folder' : 'cli',
  'files' : ['damaged_logs_test.cc'],
  'uses' : declare_dependency(link_with : [cli_base_lib, cli_log_lib], dependencies : [client_dep, broker_dep]),
}
