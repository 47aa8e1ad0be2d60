sources = files(
  'batch_cleaner.cc',
  'cleaned_segment.cc',
  'cleaned_transactions.cc',
  'compaction.cc',
  'key_offsets.cc',
  'merge_groups.cc',
  'segment_merge.cc',
  'source_reader.cc',
  'transaction_audit.cc',
)
