unit_programs += {
  'name' : 'broker',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'assignor/assignor_test.cc',
    'common/notices_test.cc',
    'coordinator/memory_gauge_test.cc',
    'controller/catalog_config_changes_test.cc',
    'controller/catalog_snapshot_test.cc',
    'controller/catalog_topic_changes_test.cc',
    'controller/catalog_writer_test.cc',
    'controller/feature_change_test.cc',
    'fetch/fetch_session_test.cc',
    'fetch/intended_waits_test.cc',
    'fetch/waiting_fetches_test.cc',
    'group/classic_join_test.cc',
    'group/classic_steps_test.cc',
    'group/classic_sync_test.cc',
    'group/group_deletion_test.cc',
    'group/group_memory_test.cc',
    'group/group_migration_test.cc',
    'group/group_offsets_test.cc',
    'group/group_records_test.cc',
    'group/group_steps_test.cc',
    'group/static_member_test.cc',
    'group/transactional_offsets_test.cc',
    'handlers/auto_creation_test.cc',
    'handlers/describe_configs_test.cc',
    'handlers/first_topic_test.cc',
    'handlers/large_requests_test.cc',
    'maintenance/compaction_scheduler_test.cc',
    'maintenance/compactor_test.cc',
    'metadata/catalog_replay_test.cc',
    'metadata/kept_metadata_test.cc',
    'metadata/persistent_map_test.cc',
    'metadata/topology_test.cc',
    'metrics/http_listener_test.cc',
    'metrics/label_values_test.cc',
    'metrics/lag_metrics_test.cc',
    'metrics/metrics_test.cc',
    'metrics/problem_list_test.cc',
    'metrics/restart_checks_test.cc',
    'metrics/tls_connections_test.cc',
    'net/connection_limits_test.cc',
    'net/connection_rate_test.cc',
    'net/frame_reader_test.cc',
    'oauth/initial_response_test.cc',
    'oauth/jwt_test.cc',
    'oauth/key_source_test.cc',
    'produce/compression_cost_test.cc',
    'produce/prepare_test.cc',
    'produce/produce_order_test.cc',
    'produce/record_check_test.cc',
    'produce/transaction_verifier_test.cc',
    'quota/client_meter_test.cc',
    'security/kerberos_rules_test.cc',
    'security/key_store_test.cc',
    'security/listener_tls_test.cc',
    'security/store_entries_test.cc',
    'security/principal_mapping_test.cc',
    'server/bounded_steps_test.cc',
    'server/full_disk_test.cc',
    'server/pass_sequence_test.cc',
    'server/server_stop_test.cc',
    'server/transaction_recovery_test.cc',
    'server/unclean_start_test.cc',
    'service/disk_trial_test.cc',
    'service/liveness_test.cc',
    'common/shutdown_progress_test.cc',
    'service/systemd_notify_test.cc',
    'transaction/transaction_progress_test.cc',
    'transaction/transaction_rules_test.cc',
  ],
}

unit_programs += {
  'name' : 'consumer_group',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'consumer_group/background_test.cc',
    'consumer_group/convergence_test.cc',
    'consumer_group/heartbeat_test.cc',
    'consumer_group/records_test.cc',
  ],
}

unit_programs += {
  'name' : 'acl',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'acl/acl_store_test.cc',
    'auth/audit_budget_test.cc',
    'fetch/replica_fetch_test.cc',
    'fetch/session_watches_test.cc',
    'handlers/write_txn_markers_test.cc',
    'produce/refused_batches_test.cc',
  ],
}

unit_programs += {
  'name' : 'config',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'config/config_describe_test.cc',
    'config/config_dynamic_test.cc',
    'config/config_load_test.cc',
    'config/config_properties_test.cc',
    'config/config_reading_test.cc',
    'config/config_topic_test.cc',
    'config/java_syntax_test.cc',
    'config/resources_test.cc',
    'config/shared_budgets_test.cc',
    'server/override_warnings_test.cc',
  ],
}

unit_programs += {
  'name' : 'cluster',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'cluster/controller_contact_test.cc',
    'cluster/metadata_copy_test.cc',
    'cluster/observed_log_test.cc',
    'config/cluster_member_test.cc',
    'isr/follower_stall_test.cc',
    'isr/replication_throttle_test.cc',
    'partition/commit_probe_test.cc',
    'partition/false_eligibility_test.cc',
    'partition/isr_state_test.cc',
    'partition/repeated_reads_test.cc',
    'produce/marker_history_test.cc',
    'replica/election_rules_test.cc',
    'replica/fetch_admission_test.cc',
    'replica/follower_rules_test.cc',
    'replica/pipeline_rules_test.cc',
    'replica/follow_state_test.cc',
    'replica/healing_rules_test.cc',
    'replica/recovery_rules_test.cc',
    'replica/refill_rules_test.cc',
    'replica/replica_condition_test.cc',
    'shard/delays_test.cc',
    'shard/inbound_peers_test.cc',
    'shard/shard_calls_test.cc',
    'tiering/chunk_layout_test.cc',
    'tiering/reader_shares_test.cc',
    'tiering/remote_budgets_test.cc',
    'tiering/remote_retention_test.cc',
    'transaction/remote_queue_test.cc',
  ],
}

# This test replaces operator new, so it needs a program of its own. The sanitizers bring their own allocator.
if not sanitized
  steady_state = ['server/steady_state_test.cc']
  unit_programs += {'name' : 'steady_state', 'folder' : 'broker', 'uses' : [broker_dep], 'files' : steady_state}
endif

# The crash handler replaces functions of glibc, so it needs a program of its own too.
if not sanitized
  crash = ['service/crash_handler_test.cc']
  unit_programs += {'name' : 'crash', 'folder' : 'broker', 'uses' : crash_dep, 'files' : crash}
endif

unit_programs += {
  'name' : 'authenticator',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : ['net/authenticator_test.cc'],
}

unit_programs += {
  'name' : 'connections',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : ['net/connection_load_test.cc', 'net/connection_move_test.cc', 'net/socket_growth_test.cc'],
}

# Each of these folders lists its own program.
subdir('share')
subdir('share_group')
subdir('share_state')
subdir('streams')
