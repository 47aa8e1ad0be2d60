unit_programs += {
  'name' : 'proto',
  'folder' : 'proto',
  'uses' : [all_messages_dep, batch_dep, codec_deps],
  'files' : [
    'compression/compression_test.cc',
    'messages/api_test.cc',
    'messages/frame_test.cc',
    'messages/messages_test.cc',
    'records/batch_error_test.cc',
    'records/batch_golden_test.cc',
    'records/batch_test.cc',
    'records/crc32c_test.cc',
    'records/record_test.cc',
    'wire/arena_test.cc',
    'wire/wire_test.cc',
  ],
}

unit_programs += {
  'name' : 'sasl',
  'folder' : 'proto',
  'uses' : [sasl_dep],
  'files' : ['sasl/jaas_test.cc', 'sasl/scram_test.cc'],
}

test(
  'generator',
  python,
  args : ['-m', 'unittest', 'tests/unit/proto/gen/generator_test.py'],
  workdir : meson.project_source_root(),
)
