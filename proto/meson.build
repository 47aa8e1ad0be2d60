# Messages: everything generated from schema/, and the codec it stands on. Gives messages_dep.
subdir('wire')
wire_lib = static_library('wire', sources, dependencies : base_dep)
subdir('messages')
generated_lib = static_library('generated_messages', generated_sources, generated_headers, dependencies : base_dep)
messages_lib = static_library('messages', sources, generated_headers, dependencies : base_dep)
messages_dep = declare_dependency(
  link_with : [messages_lib, generated_lib, wire_lib],
  sources : generated_headers,
  dependencies : base_dep,
)

# Batches: record batches, records, crc32c and compression. Gives batch_dep.
codec_deps = [
  dependency('liblz4'),
  dependency('libzstd'),
  dependency('snappy'),
  dependency('zlib'),
]
subdir('compression')
compression_lib = static_library('compression', sources, dependencies : [base_dep, codec_deps])
subdir('records')
records_lib = static_library('records', sources, dependencies : [base_dep, dependency('libisal')])
batch_dep = declare_dependency(link_with : [records_lib, compression_lib], dependencies : base_dep)
