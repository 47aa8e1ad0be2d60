sources = files(
  'local_leader.cc',
  'partition_client.cc',
  'source_reader.cc',
)
