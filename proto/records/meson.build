sources = files(
  'batch.cc',
  'batch_builder.cc',
  'crc32c.cc',
  'record.cc',
  'record_scan.cc',
  'thinned_batch.cc',
)
