sources = files(
  'transaction_calls.cc',
  'transaction_coordinator.cc',
  'transaction_markers.cc',
  'transaction_metadata.cc',
  'transaction_shard.cc',
  'transitions.cc',
)
