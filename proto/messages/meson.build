sources = files('any_message.cc', 'api.cc', 'error_code.cc', 'frame.cc')

# Everything generated from proto/schema: one .h and one .cc per schema file, and the tables over all.
# The generator writes only what changed, and stops when these lists and the schemas differ.
api_schemas = [
  'add_offsets_to_txn',
  'add_partitions_to_txn',
  'add_raft_voter',
  'allocate_producer_ids',
  'alter_client_quotas',
  'alter_configs',
  'alter_partition',
  'alter_partition_reassignments',
  'alter_replica_log_dirs',
  'alter_share_group_offsets',
  'alter_user_scram_credentials',
  'api_versions',
  'assign_replicas_to_dirs',
  'begin_quorum_epoch',
  'broker_heartbeat',
  'broker_registration',
  'consumer_group_describe',
  'consumer_group_heartbeat',
  'controller_registration',
  'create_acls',
  'create_delegation_token',
  'create_partitions',
  'create_topics',
  'delete_acls',
  'delete_groups',
  'delete_records',
  'delete_share_group_offsets',
  'delete_share_group_state',
  'delete_topics',
  'describe_acls',
  'describe_client_quotas',
  'describe_cluster',
  'describe_configs',
  'describe_delegation_token',
  'describe_groups',
  'describe_log_dirs',
  'describe_producers',
  'describe_quorum',
  'describe_share_group_offsets',
  'describe_topic_partitions',
  'describe_transactions',
  'describe_user_scram_credentials',
  'elect_leaders',
  'end_quorum_epoch',
  'end_txn',
  'envelope',
  'expire_delegation_token',
  'fetch',
  'fetch_snapshot',
  'find_coordinator',
  'get_telemetry_subscriptions',
  'heartbeat',
  'incremental_alter_configs',
  'init_producer_id',
  'initialize_share_group_state',
  'join_group',
  'leave_group',
  'list_config_resources',
  'list_groups',
  'list_offsets',
  'list_partition_reassignments',
  'list_transactions',
  'metadata',
  'offset_commit',
  'offset_delete',
  'offset_fetch',
  'offset_for_leader_epoch',
  'produce',
  'push_telemetry',
  'read_share_group_state',
  'read_share_group_state_summary',
  'remove_raft_voter',
  'renew_delegation_token',
  'sasl_authenticate',
  'sasl_handshake',
  'share_acknowledge',
  'share_fetch',
  'share_group_describe',
  'share_group_heartbeat',
  'streams_group_describe',
  'streams_group_heartbeat',
  'streams_group_topology_description_update',
  'sync_group',
  'txn_offset_commit',
  'unregister_broker',
  'unregister_controller',
  'update_features',
  'update_raft_voter',
  'vote',
  'write_share_group_state',
  'write_txn_markers',
]
record_schemas = [
  'consumer_group_records',
  'consumer_protocol',
  'control_records',
  'headers',
  'log_files',
  'metadata_records',
  'offset_records',
  'principal',
  'quorum_state',
  'remote_log_records',
  'share_group_records',
  'share_state_records',
  'streams_group_records',
  'transaction_records',
]

message_inputs = []
message_outputs = ['api_key.h', 'api_table.cc', 'message_table.cc', 'error_code_values.h', 'error_code_table.cc']
foreach name : api_schemas
  message_inputs += files('../schema/api' / name + '.schema')
  message_outputs += [name + '.h', name + '.cc']
endforeach
foreach name : record_schemas
  message_inputs += files('../schema/record' / name + '.schema')
  message_outputs += [name + '.h', name + '.cc']
endforeach

generator_modules = []
foreach name : [
  'checker',
  'cpp',
  'emit_api_table',
  'emit_codec',
  'emit_dump',
  'emit_header',
  'emit_source',
  'model',
  'parser',
]
  generator_modules += files('../gen' / name + '.py')
endforeach

generated_messages = custom_target(
  'messages',
  input : message_inputs + files('../schema/error_codes.table'),
  output : message_outputs,
  depend_files : generator_modules + files('../gen/main.py'),
  command : [
    find_program('python3'),
    files('../gen/main.py'),
    meson.project_source_root() / 'proto/schema',
    '@OUTDIR@',
    message_outputs,
  ],
)

generated_headers = []
generated_files = []
foreach output : generated_messages.to_list()
  if output.full_path().endswith('.h')
    generated_headers += output
  else
    generated_files += output
  endif
endforeach

# The generated sources are always compiled in a few units, because nobody edits them one at a time.
files_per_unit = 28
generated_sources = []
group = []
left = generated_files.length()
foreach file : generated_files
  group += file
  left += -1
  if group.length() == files_per_unit or left == 0
    name = 'generated_@0@.cc'.format(generated_sources.length())
    generated_sources += custom_target(input : group, output : name, kwargs : unit_of)
    group = []
  endif
endforeach
