sources = files(
  'bulk_sync.cc',
  'doorbell.cc',
  'file_lock.cc',
  'held_receives.cc',
  'page_cache.cc',
  'pipe_pool.cc',
  'posix_files.cc',
  'posix_sockets.cc',
)
