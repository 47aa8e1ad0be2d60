sources = files(
  'remote_queue.cc',
  'remote_requests.cc',
  'remote_sender.cc',
  'transaction_calls.cc',
  'transaction_coordinator.cc',
  'transaction_markers.cc',
  'transaction_metadata.cc',
  'transaction_shard.cc',
  'transitions.cc',
)
