sources = files(
  'backlog_trend.cc',
  'batch_reader.cc',
  'directory_work.cc',
  'disk_job.cc',
  'disk_scheduler.cc',
  'file_removal.cc',
  'lookup_files.cc',
  'paced_files.cc',
  'shared_sync.cc',
  'step_queue.cc',
  'unsynced_files.cc',
  'write_budget.cc',
)
