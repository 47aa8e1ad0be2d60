sources = files('api.cc', 'error_code.cc', 'frame.cc')

# Everything generated from proto/schema: one .h and one .cc per schema file, and the tables over all.
# The generator writes only what changed, and stops when these lists and the schemas differ.

# The broker or the client links these codecs. When the linker misses a codec, move its schema here from other_schemas.
used_schemas = [
  'api/add_offsets_to_txn',
  'api/add_partitions_to_txn',
  'api/alter_partition',
  'api/api_versions',
  'api/broker_heartbeat',
  'api/consumer_group_heartbeat',
  'api/end_txn',
  'api/fetch',
  'api/find_coordinator',
  'api/heartbeat',
  'api/init_producer_id',
  'api/join_group',
  'api/leave_group',
  'api/list_offsets',
  'api/metadata',
  'api/offset_commit',
  'api/offset_fetch',
  'api/offset_for_leader_epoch',
  'api/produce',
  'api/sasl_authenticate',
  'api/sasl_handshake',
  'api/share_acknowledge',
  'api/share_fetch',
  'api/sync_group',
  'api/txn_offset_commit',
  'api/write_share_group_state',
  'api/write_txn_markers',
  'record/consumer_group_records',
  'record/consumer_protocol',
  'record/control_records',
  'record/metadata_records',
  'record/offset_records',
  'record/principal',
  'record/share_state_records',
  'record/transaction_records',
]
# They link these codecs too. Only administration uses them, so they are optimized less, which compiles faster.
admin_schemas = [
  'api/add_raft_voter',
  'api/allocate_producer_ids',
  'api/alter_client_quotas',
  'api/alter_configs',
  'api/alter_partition_reassignments',
  'api/alter_replica_log_dirs',
  'api/alter_share_group_offsets',
  'api/alter_user_scram_credentials',
  'api/assign_replicas_to_dirs',
  'api/broker_registration',
  'api/consumer_group_describe',
  'api/create_acls',
  'api/create_delegation_token',
  'api/create_partitions',
  'api/create_topics',
  'api/delete_acls',
  'api/delete_groups',
  'api/delete_records',
  'api/delete_share_group_offsets',
  'api/delete_share_group_state',
  'api/delete_topics',
  'api/describe_acls',
  'api/describe_client_quotas',
  'api/describe_cluster',
  'api/describe_configs',
  'api/describe_delegation_token',
  'api/describe_groups',
  'api/describe_log_dirs',
  'api/describe_producers',
  'api/describe_quorum',
  'api/describe_share_group_offsets',
  'api/describe_topic_partitions',
  'api/describe_transactions',
  'api/describe_user_scram_credentials',
  'api/elect_leaders',
  'api/envelope',
  'api/expire_delegation_token',
  'api/fetch_snapshot',
  'api/incremental_alter_configs',
  'api/initialize_share_group_state',
  'api/list_config_resources',
  'api/list_groups',
  'api/list_partition_reassignments',
  'api/list_transactions',
  'api/offset_delete',
  'api/read_share_group_state',
  'api/read_share_group_state_summary',
  'api/remove_raft_voter',
  'api/renew_delegation_token',
  'api/share_group_describe',
  'api/share_group_heartbeat',
  'api/streams_group_describe',
  'api/streams_group_heartbeat',
  'api/streams_group_topology_description_update',
  'api/unregister_broker',
  'api/unregister_controller',
  'api/update_features',
  'record/remote_log_records',
  'record/share_group_records',
  'record/streams_group_records',
]
# Only tests link these codecs, so building the broker does not compile them.
other_schemas = [
  'api/begin_quorum_epoch',
  'api/controller_registration',
  'api/end_quorum_epoch',
  'api/get_telemetry_subscriptions',
  'api/push_telemetry',
  'api/update_raft_voter',
  'api/vote',
  'record/headers',
  'record/log_files',
  'record/quorum_state',
]

message_inputs = []
message_outputs = ['api_key.h', 'api_table.cc', 'message_table.cc', 'error_code_values.h', 'error_code_table.cc']
used_outputs = ['api_table.cc', 'error_code_table.cc']
foreach schema : used_schemas + admin_schemas + other_schemas
  name = schema.split('/')[1]
  message_inputs += files('../schema' / schema + '.schema')
  message_outputs += [name + '.h', name + '.cc']
  if schema in used_schemas
    used_outputs += name + '.cc'
  endif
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
used_files = []
admin_files = []
other_files = []
foreach output : generated_messages.to_list()
  name = output.full_path().split('/')[-1]
  if name.endswith('.h')
    generated_headers += output
  elif name in used_outputs
    used_files += output
  elif 'api' / name.split('.')[0] in admin_schemas or 'record' / name.split('.')[0] in admin_schemas
    admin_files += output
  else
    other_files += output
  endif
endforeach

# Generated sources are always compiled as units, because nobody edits them one at a time.
used_codecs = custom_target(input : used_files, output : 'used_codecs.cc', kwargs : unit_of)
admin_codecs = custom_target(input : admin_files, output : 'admin_codecs.cc', kwargs : unit_of)
other_codecs = custom_target(input : other_files, output : 'other_codecs.cc', kwargs : unit_of)
