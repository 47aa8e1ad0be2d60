sources = files(
  'batch_producer.cc',
  'metadata_source.cc',
  'source_reader.cc',
)
