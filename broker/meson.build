subdir('config')
subdir('catalog')
subdir('coordinator')
subdir('group')
subdir('security')

broker_lib = static_library(
  'broker',
  files(
    'authorize.cc',
    'background.cc',
    'broker_shard.cc',
    'checkpoints.cc',
    'compactor.cc',
    'descriptors.cc',
    'dispatch.cc',
    'fetch/delayed_fetch.cc',
    'fetch/fetch_part.cc',
    'fetch/fetch_session.cc',
    'fetch/fetch_wait.cc',
    'fetch/shelved_fetch.cc',
    'handlers/delete_records.cc',
    'handlers/describe_log_dirs.cc',
    'handlers/describe_producers.cc',
    'handlers/fetch.cc',
    'handlers/list_offsets.cc',
    'handlers/offset_for_leader_epoch.cc',
    'handlers/produce.cc',
    'handlers/write_txn_markers.cc',
    'metrics/http_connection.cc',
    'metrics/http_listener.cc',
    'metrics/http_message.cc',
    'metrics/metric_text.cc',
    'metrics/metrics_page.cc',
    'metrics/process_stats.cc',
    'metrics/request_metrics.cc',
    'metrics/scrape.cc',
    'metrics/shard_sample.cc',
    'net/acceptors.cc',
    'net/admission.cc',
    'net/arrival.cc',
    'net/close_reason.cc',
    'net/connection.cc',
    'net/connection_end.cc',
    'net/connection_limits.cc',
    'net/connection_rate.cc',
    'net/connection_set.cc',
    'net/farewell.cc',
    'net/frame_reader.cc',
    'net/large_answers.cc',
    'net/listener_trial.cc',
    'net/listening.cc',
    'net/receive_pool.cc',
    'net/request_memory.cc',
    'net/shedding.cc',
    'net/tls_connections.cc',
    'net/tls_facts.cc',
    'kept_metadata.cc',
    'log_dir_failures.cc',
    'notices.cc',
    'partition.cc',
    'partition_set.cc',
    'produce/batch_check.cc',
    'produce/compression_cost.cc',
    'produce/prepare.cc',
    'produce/produce_answer.cc',
    'produce/produce_append.cc',
    'produce/produce_job.cc',
    'produce/produce_order.cc',
    'produce/record_check.cc',
    'reply.cc',
    'request.cc',
    'request_log.cc',
    'server.cc',
    'server_stop.cc',
    'service/liveness.cc',
    'service/own_addresses.cc',
    'service/start_signals.cc',
    'service/supervision.cc',
    'service/systemd_notify.cc',
    'strays.cc',
    'timestamp_lookup.cc',
    'topology.cc',
    'watch_turns.cc',
  ),
  config_sources,
  catalog_sources,
  admin_handler_sources,
  coordinator_sources,
  group_sources,
  group_handler_sources,
  security_sources,
  include_directories : root_include,
  cpp_pch : '../' + precompiled,
  dependencies : [storage_dep, messages_dep, batch_dep, reactor_dep, re2_dep],
)
broker_dep = declare_dependency(
  link_with : broker_lib,
  dependencies : [storage_dep, messages_dep, batch_dep, reactor_dep],
  include_directories : root_include,
)

# mimalloc takes the place of malloc by being linked first; sanitizers bring their own.
broker_link_args = []
if not sanitized
  mimalloc = compiler.find_library('mimalloc')
  broker_allocator = [mimalloc]
  broker_link_args += ['-Wl,--no-as-needed']
else
  broker_allocator = []
endif

# Read once, at the start: optimising it would take longer than any other file does.
command_line_lib = static_library(
  'command_line',
  'service/command_line.cc',
  include_directories : root_include,
  override_options : ['optimization=0'],
  dependencies : [base_dep, dependency('CLI11')],
)

executable(
  'pelton',
  'main.cc',
  cpp_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
  link_args : broker_link_args,
  link_with : command_line_lib,
  dependencies : broker_allocator + [broker_dep],
)
