sources = files(
  'cluster_metrics.cc',
  'disk_sampler.cc',
  'liveness.cc',
  'metric_text.cc',
  'metrics_page.cc',
  'process_stats.cc',
  'replication_summary.cc',
  'resource_metrics.cc',
  'scrape.cc',
  'shard_sample.cc',
  'throttle_metrics.cc',
  'topic_metrics.cc',
)
