sources = files(
  'ordered_budget.cc',
  'remote_health.cc',
  'remote_quota.cc',
  'store_identity.cc',
)
