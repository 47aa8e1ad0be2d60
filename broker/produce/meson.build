sources = files(
  'batch_check.cc',
  'compression_cost.cc',
  'prepare.cc',
  'produce_answer.cc',
  'produce_append.cc',
  'produce_job.cc',
  'produce_order.cc',
  'record_check.cc',
)
