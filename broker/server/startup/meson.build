sources = files(
  'disk_pacing.cc',
  'journal_startup.cc',
  'lockout_warnings.cc',
  'log_startup.cc',
  'missing_mounts.cc',
  'override_warnings.cc',
  'shard_pause.cc',
  'takeover.cc',
)
