sources = files(
  'remote_health.cc',
  'remote_quota.cc',
)
