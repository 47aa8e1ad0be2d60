# What is tested together, with why it stands by itself.
broker_tests = {
  # Pieces of the connection and the fetch path, without a server.
  'broker parts': [
    'net/connection_rate_test.cc',
    'fetch/fetch_session_test.cc',
    'net/frame_reader_test.cc',
    'metadata/kept_metadata_test.cc',
    'common/notices_test.cc',
  ],
  # Configuration and the catalog: no IO.
  'config': [
    'config/config_describe_test.cc',
    'config/config_dynamic_test.cc',
    'config/config_load_test.cc',
    'config/config_properties_test.cc',
    'config/config_topic_test.cc',
  ],
  'catalog': [
    'controller/catalog_config_changes_test.cc',
    'metadata/catalog_replay_test.cc',
    'controller/catalog_snapshot_test.cc',
    'controller/catalog_topic_changes_test.cc',
    'controller/feature_change_test.cc',
    'metadata/topology_test.cc',
  ],
  # The coordinator runtime and the group state machine, without requests, sockets or files.
  'group': [
    'group/classic_join_test.cc',
    'group/classic_sync_test.cc',
    'group/group_deletion_test.cc',
    'group/group_memory_test.cc',
    'group/group_offsets_test.cc',
    'group/group_records_test.cc',
    'group/static_member_test.cc',
  ],
  'metrics': ['metrics/metrics_test.cc', 'metrics/tls_connections_test.cc'],
  'produce': [
    'produce/compression_cost_test.cc',
    'produce/prepare_test.cc',
    'produce/produce_order_test.cc',
    'produce/record_check_test.cc',
  ],
  'security': ['security/key_store_test.cc', 'security/listener_tls_test.cc', 'security/principal_mapping_test.cc'],
  # What the process tells a service manager.
  'service': ['service/liveness_test.cc', 'service/systemd_notify_test.cc'],
  # Whole servers, each in a process of its own.
  'auto creation': ['handlers/auto_creation_test.cc'],
  'catalog writer': ['controller/catalog_writer_test.cc'],
  'compactor': ['maintenance/compactor_test.cc'],
  'connection limits': ['net/connection_limits_test.cc'],
  'connection move': ['net/connection_move_test.cc'],
  'describe configs': ['handlers/describe_configs_test.cc'],
  'full disk': ['server/full_disk_test.cc'],
  'metrics listener': ['metrics/http_listener_test.cc'],
  'server stop': ['server/server_stop_test.cc'],
  # Bring an authorizer of their own.
  'replica fetch': ['fetch/replica_fetch_test.cc'],
  'authorize': ['auth/authorize_test.cc'],
  'transaction markers': ['handlers/write_txn_markers_test.cc'],
  'steady state': ['server/steady_state_test.cc'],
  'unclean start': ['server/unclean_start_test.cc'],
  'waiting fetches in turns': ['fetch/waiting_fetches_test.cc'],
}
# Count what the allocator is asked for; sanitizers bring their own, and are only to compile them.
not_with_sanitizers = ['steady state']

# Compiled together, so that their common headers are read once.
broker_test_sources = []
foreach name, sources : broker_tests
  broker_test_sources += sources
endforeach
broker_test_deps = [gtest_dep, poll_io_dep, broker_dep]
broker_test_objects = static_library(
  'broker_tests',
  broker_test_sources,
  dependencies : broker_test_deps,
  include_directories : root_include,
  build_by_default : false,
  cpp_pch : '../../support/precompiled/test.h',
)
foreach name, sources : broker_tests
  program = executable(
    name.underscorify() + '_test',
    objects : broker_test_objects.extract_objects(sources),
    dependencies : broker_test_deps,
  )
  if not (sanitized and name in not_with_sanitizers)
    test(name, program, workdir : meson.project_source_root(), timeout : 120, suite : 'unit')
  endif
endforeach
