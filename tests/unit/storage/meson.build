storage_test = executable(
  'storage_test',
  files(
    'log/cold_read_test.cc',
    'compaction/compacted_transactions_test.cc',
    'compaction/compaction_test.cc',
    'log/damage_test.cc',
    'format/formats_test.cc',
    'log/few_files_test.cc',
    'log/full_disk_test.cc',
    'format/leader_epochs_test.cc',
    'log/log_creation_test.cc',
    'dir/log_dir_test.cc',
    'dir/log_dirs_test.cc',
    'log/log_model_test.cc',
    'dir/log_start_checkpoint_test.cc',
    'log/log_test.cc',
    'producer/producer_state_test.cc',
    'segment/read_windows_test.cc',
    'log/recovery_test.cc',
    'log/retention_test.cc',
    'log/sync_test.cc',
    'log/timestamps_test.cc',
    'log/transactions_test.cc',
  ),
  dependencies : [gtest_dep, storage_dep],
  cpp_pch : '../../support/precompiled/test.h',
)
test('storage', storage_test, timeout : 120)

test(
  'storage_allocation',
  executable('allocation_test', files('log/allocation_test.cc'), dependencies : [gtest_dep, storage_dep]),
)
