sources = files(
  'cold_read.cc',
  'consumer_read.cc',
  'follower_read.cc',
  'log_read.cc',
  'log_timestamps.cc',
  'offset_order.cc',
  'read_check.cc',
)
