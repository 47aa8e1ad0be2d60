sources = files(
  'batch_check.cc',
  'compression_cost.cc',
  'marker_writer.cc',
  'prepare.cc',
  'produce_answer.cc',
  'produce_append.cc',
  'produce_job.cc',
  'produce_order.cc',
  'produce_shard.cc',
  'record_check.cc',
  'transaction_verifier.cc',
)
