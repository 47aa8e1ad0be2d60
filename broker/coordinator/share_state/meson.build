sources = files(
  'share_coordinator.cc',
  'share_state_shard.cc',
  'state_cleaner.cc',
  'state_key.cc',
  'state_ranges.cc',
  'state_records.cc',
  'state_sender.cc',
  'state_table.cc',
)
