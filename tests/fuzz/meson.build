# Built by tests/fuzz/run, in its own build folder: everything there is compiled for libFuzzer.
foreach name : ['fuzz_frame', 'fuzz_request', 'fuzz_response', 'fuzz_batch']
  executable(
    name,
    files(name + '.cc'),
    dependencies : [batch_dep, messages_dep],
    link_args : '-fsanitize=fuzzer',
  )
endforeach
# Those of the broker have the files that they try, and no server: no IO, no clock.
fuzzed_sources = {
  'fuzz_groups': files(
    '../../broker/coordinator/record_buffer.cc',
    '../../broker/group/classic_group.cc',
    '../../broker/group/classic_groups.cc',
    '../../broker/group/classic_join.cc',
    '../../broker/group/classic_member.cc',
    '../../broker/group/classic_rebalance.cc',
    '../../broker/group/classic_sync.cc',
    '../../broker/group/group_coordinator.cc',
    '../../broker/group/group_deletion.cc',
    '../../broker/group/group_offsets.cc',
    '../../broker/group/group_records.cc',
    '../../broker/group/group_replay.cc',
    '../../broker/group/group_sweep.cc',
    '../../broker/group/java_string.cc',
    '../../broker/group/offset_store.cc',
    '../../broker/group/subscription.cc',
    '../../reactor/core/timer_wheel.cc',
  ),
  'fuzz_http': files('../../broker/metrics/http_message.cc'),
  'fuzz_produce': files(
    '../../broker/produce/compression_cost.cc',
    '../../broker/produce/prepare.cc',
    '../../broker/produce/record_check.cc',
  ),
}
foreach name, sources : fuzzed_sources
  executable(
    name,
    files(name + '.cc'),
    sources,
    include_directories : root_include,
    dependencies : [batch_dep, messages_dep],
    link_args : '-fsanitize=fuzzer',
  )
endforeach
