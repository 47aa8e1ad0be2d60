cli_admin_sources = files(
  'config.cc',
  'feature.cc',
  'group.cc',
  'group_reset.cc',
  'topic.cc',
  'topic_records.cc',
  'transaction.cc',
  'transaction_hanging.cc',
)
