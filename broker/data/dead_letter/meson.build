sources = files(
  'dead_letter_batch.cc',
  'dead_letter_queue.cc',
  'dead_letter_topic.cc',
)
