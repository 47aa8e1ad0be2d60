sources = files(
  'batch_producer.cc',
  'dead_letter_batch.cc',
  'dead_letter_queue.cc',
  'dead_letter_topic.cc',
  'source_reader.cc',
)
