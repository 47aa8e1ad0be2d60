sources = files(
  'batch_reader.cc',
  'directory_work.cc',
  'lookup_files.cc',
  'shared_sync.cc',
  'unsynced_files.cc',
)
