sources = files(
  'batch_reader.cc',
  'lookup_files.cc',
  'unsynced_files.cc',
)
