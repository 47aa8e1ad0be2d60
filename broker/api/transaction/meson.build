sources = files(
  'add_offsets_to_txn.cc',
  'add_partitions_to_txn.cc',
  'describe_transactions.cc',
  'end_txn.cc',
  'init_producer_id.cc',
  'list_transactions.cc',
  'write_txn_markers.cc',
)
