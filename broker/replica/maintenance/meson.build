sources = files(
  'background.cc',
  'compaction_backlog.cc',
  'compaction_round.cc',
  'compaction_scheduler.cc',
  'compaction_warnings.cc',
  'compactor.cc',
  'disk_space.cc',
  'log_dir_failures.cc',
  'producer_eviction.cc',
  'producer_expiry.cc',
  'stale_copies.cc',
  'strays.cc',
)
