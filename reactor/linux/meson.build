sources = files(
  'doorbell.cc',
  'file_system_syncer.cc',
  'held_receives.cc',
  'page_cache.cc',
  'pipe_pool.cc',
  'posix_files.cc',
  'posix_sockets.cc',
)
