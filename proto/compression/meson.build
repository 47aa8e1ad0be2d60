sources = files(
  'compression.cc',
  'compression_gzip.cc',
  'compression_lz4.cc',
  'compression_snappy.cc',
  'compression_zstd.cc',
)
