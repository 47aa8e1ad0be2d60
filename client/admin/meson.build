sources = files(
  'admin.cc',
  'admin_acls.cc',
  'admin_cluster.cc',
  'admin_configs.cc',
  'admin_deletions.cc',
  'admin_features.cc',
  'admin_groups.cc',
  'admin_quotas.cc',
  'admin_replicas.cc',
  'admin_share_offsets.cc',
  'admin_transactions.cc',
  'admin_users.cc',
)
