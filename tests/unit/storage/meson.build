unit_programs += {
  'name' : 'storage',
  'folder' : 'storage',
  'uses' : [storage_dep],
  'files' : [
    'compaction/compacted_transactions_test.cc',
    'compaction/compaction_test.cc',
    'compaction/merge_test.cc',
    'compaction/unreadable_test.cc',
    'dir/log_dir_test.cc',
    'dir/log_dirs_test.cc',
    'dir/log_start_checkpoint_test.cc',
    'format/formats_test.cc',
    'format/leader_epochs_test.cc',
    'log/cold_read_test.cc',
    'log/damage_test.cc',
    'log/few_files_test.cc',
    'log/full_disk_test.cc',
    'log/index_damage_test.cc',
    'log/log_creation_test.cc',
    'log/log_model_test.cc',
    'log/log_test.cc',
    'log/recovery_test.cc',
    'log/retention_test.cc',
    'log/sync_coverage_test.cc',
    'log/sync_test.cc',
    'log/timestamps_test.cc',
    'log/transactions_test.cc',
    'log/unknown_data_test.cc',
    'producer/producer_state_test.cc',
    'segment/read_windows_test.cc',
  ],
}

# It replaces operator new.
unit_programs += {
  'name' : 'allocation',
  'folder' : 'storage',
  'uses' : [storage_dep],
  'files' : [
    'log/allocation_test.cc',
  ],
}
