# Messages: everything generated from schema/, and the codec it stands on. Gives messages_dep.
subdir('wire')
unit = folder_units ? custom_target(input : sources, output : 'wire.cc', kwargs : unit_of) : sources
wire_lib = static_library('wire', unit, dependencies : base_dep)
subdir('messages')
unit = folder_units ? custom_target(input : sources, output : 'messages.cc', kwargs : unit_of) : sources
messages_lib = [
  static_library('messages', unit, used_codecs, generated_headers, dependencies : base_dep),
  static_library('admin_messages', admin_codecs, generated_headers, dependencies : base_dep, override_options : cold),
]
messages_dep = declare_dependency(
  link_with : [messages_lib, wire_lib],
  sources : generated_headers,
  dependencies : base_dep,
)
# Tests that go through every message of the protocol use all_messages_dep.
other_messages_lib = static_library(
  'other_messages',
  other_codecs,
  'messages/any_message.cc',
  dependencies : messages_dep,
  override_options : get_option('fuzz') ? [] : ['optimization=0'],
)
all_messages_dep = declare_dependency(link_with : other_messages_lib, dependencies : messages_dep)

# Batches: record batches, records, crc32c and compression. Gives batch_dep.
codec_deps = [
  dependency('liblz4'),
  dependency('libzstd'),
  dependency('snappy'),
  dependency('zlib'),
]
subdir('compression')
unit = folder_units ? custom_target(input : sources, output : 'compression.cc', kwargs : unit_of) : sources
compression_lib = static_library('compression', unit, dependencies : [base_dep, codec_deps])
subdir('records')
unit = folder_units ? custom_target(input : sources, output : 'records.cc', kwargs : unit_of) : sources
records_lib = static_library('records', unit, dependencies : [base_dep, dependency('libisal')])
batch_dep = declare_dependency(link_with : [records_lib, compression_lib], dependencies : base_dep)

# What the broker and the client share of SASL: JAAS text, SCRAM and Kerberos. Gives sasl_dep.
# MIT Kerberos is loaded with dlopen, so only its headers are needed.
compiler.has_header('gssapi/gssapi_ext.h', required : true)
subdir('kerberos')
kerberos_sources = sources
subdir('sasl')
sources += kerberos_sources
unit = folder_units ? custom_target(input : sources, output : 'sasl.cc', kwargs : unit_of) : sources
sasl_lib = static_library('sasl', unit, dependencies : [base_dep, dependency('libcrypto')])
sasl_dep = declare_dependency(link_with : sasl_lib, dependencies : base_dep)
