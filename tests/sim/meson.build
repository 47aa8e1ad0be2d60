sim_sources = {
  'world' : files(
    'world/sim_connection.cc',
    'world/sim_disk.cc',
    'world/sim_file.cc',
    'world/sim_io.cc',
    'world/sim_network.cc',
    'world/world.cc',
  ),
  'model' : files(
    'broker_process.cc',
    'client/admin.cc',
    'client/client.cc',
    'client/client_tls.cc',
    'client/committed_offset.cc',
    'client/committer.cc',
    'client/consumer.cc',
    'client/library_producer.cc',
    'client/link.cc',
    'client/member.cc',
    'client/plain_producer.cc',
    'client/produce_request.cc',
    'client/producer.cc',
    'client/records.cc',
    'client/recreated_log.cc',
    'client/recreator.cc',
    'client/verifier.cc',
    'disk_trouble.cc',
    'group_model.cc',
    'model.cc',
    'simulation.cc',
  ),
  'coordinated' : files(
    'client/committed_reader.cc',
    'client/flush_switcher.cc',
    'client/heartbeat_member.cc',
    'client/transaction_requests.cc',
    'client/transactional_producer.cc',
    'client/trimmer.cc',
    'ownership_model.cc',
    'seed_runner.cc',
    'transaction_model.cc',
  ),
  'share' : files(
    'client/share_admin.cc',
    'client/share_consumer.cc',
    'client/share_member.cc',
    'client/share_topics.cc',
    'client/share_verifier.cc',
    'share_model.cc',
    'share_workload.cc',
  ),
  'tiered' : files(
    'client/partition_requests.cc',
    'tiered/sim_bucket.cc',
    'tiered/sim_store.cc',
    'tiered/tier_checks.cc',
    'tiered/tiered_settings.cc',
    'tiered/tiered_trimmer.cc',
    'tiered/tiered_workload.cc',
    'tiered/topic_admin.cc',
  ),
}
sim_libs = []
foreach name, sources : sim_sources
  unit = folder_units ? custom_target(input : sources, output : 'sim_' + name + '.cc', kwargs : unit_of) : sources
  sim_libs += static_library('sim_' + name, unit, dependencies : [broker_dep, producer_dep])
endforeach
sim_dep = declare_dependency(link_with : sim_libs, dependencies : [broker_dep, producer_dep])

# These files are compiled as one unit, so each has a namespace of its own.
sources = files(
  'backpressure_test.cc',
  'cold_readers_test.cc',
  'disk_test.cc',
  'earlier_writes_test.cc',
  'evidence_crash_test.cc',
  'fetch_messages_test.cc',
  'group_commit_test.cc',
  'io_test.cc',
  'journal_crash_test.cc',
  'journal_load_test.cc',
  'merge_crash_test.cc',
  'replica_crash_test.cc',
  'shared_journal_test.cc',
  'shared_sync_test.cc',
  'tiered_log_test.cc',
  'truncation_crash_test.cc',
)
unit = folder_units ? custom_target(input : sources, output : 'sim_world_test.cc', kwargs : unit_of) : sources
sim_world_test = executable(
  'sim_world_test',
  unit,
  dependencies : [unit_main_dep, sim_dep],
  override_options : unoptimized,
)
# With sanitizers, the tests of this suite take minutes, so only tools/test --all runs them.
slow_suite = sanitized ? 'more_seeds' : 'sim'
test('simulated machine', sim_world_test, suite : slow_suite, timeout : 300)

simulations = []
# By itself: it measures the heap, which is another one with sanitizers.
if not sanitized
  waiting_fetches_test = executable(
    'waiting_fetches_test',
    'waiting_fetches_test.cc',
    dependencies : [unit_main_dep, sim_dep],
    override_options : unoptimized,
  )
  simulations += waiting_fetches_test
  test('waiting fetches', waiting_fetches_test, suite : 'sim', timeout : 300)
endif

sim_test = executable(
  'sim_test',
  'main.cc',
  dependencies : broker_allocator + [sim_dep],
  link_args : broker_link_args,
  override_options : unoptimized,
)
# Only tools/test --all runs 50 seeds, which also checks that every kind of fault occurs. The sanitizers make a seed
# about ten times slower.
test('simulation', sim_test, args : ['--seeds', sanitized ? '1-8' : '1-20'], suite : 'sim', timeout : 600)
test('more seeds', sim_test, args : ['--seeds', sanitized ? '9-50' : '1-50'], suite : 'more_seeds', timeout : 600)
# With this seed, a log is loaded again shortly before its disk has space.
test('reload after a shortage', sim_test, args : ['--tiered', '--seed', '234', '--quiet'], suite : 'more_seeds')
# With this seed, a batch expires before the parts of a split batch that may have been written.
test('split batch after a gap', sim_test, args : ['--seed', '239', '--quiet'], suite : 'more_seeds')
test('simulation replays', sim_test, args : '--check-replay', suite : 'sim', timeout : 120)
test('simulation finds planted faults', sim_test, args : '--check-checker', suite : slow_suite, timeout : 120)

subdir('cluster')
