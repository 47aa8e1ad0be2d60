storage_test = executable(
  'storage_test',
  files(
    'cold_read_test.cc',
    'compacted_transactions_test.cc',
    'compaction_test.cc',
    'damage_test.cc',
    'formats_test.cc',
    'few_files_test.cc',
    'full_disk_test.cc',
    'leader_epochs_test.cc',
    'log_creation_test.cc',
    'log_dir_test.cc',
    'log_dirs_test.cc',
    'log_model_test.cc',
    'log_start_checkpoint_test.cc',
    'log_test.cc',
    'producer_state_test.cc',
    'read_windows_test.cc',
    'recovery_test.cc',
    'retention_test.cc',
    'sync_test.cc',
    'timestamps_test.cc',
    'transactions_test.cc',
  ),
  dependencies : [gtest_dep, storage_dep],
  cpp_pch : '../../support/precompiled/test.h',
)
test('storage', storage_test, timeout : 120)

test(
  'storage_allocation',
  executable('allocation_test', files('allocation_test.cc'), dependencies : [gtest_dep, storage_dep]),
)
