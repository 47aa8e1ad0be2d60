sources = files(
  'address_quotas.cc',
  'bucket_table.cc',
  'client_meter.cc',
  'connection_quota.cc',
  'limit.cc',
  'mutation_quota.cc',
  'quota_shard.cc',
)
