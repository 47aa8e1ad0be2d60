sources = files(
  'http_connection.cc',
  'http_listener.cc',
  'http_message.cc',
  'metric_text.cc',
  'metrics_page.cc',
  'process_stats.cc',
  'scrape.cc',
  'shard_sample.cc',
)
