sources = files(
  'batch_cleaner.cc',
  'cleaned_transactions.cc',
  'compaction.cc',
  'key_offsets.cc',
)
