# Compiled together, so that their common headers are read once.
message_tests = ['messages/api', 'wire/arena', 'records/batch_error', 'messages/frame', 'messages/messages', 'wire/wire']
batch_tests = ['records/batch', 'records/batch_golden', 'compression/compression', 'records/crc32c', 'records/record']
proto_test_sources = []
foreach name : message_tests + batch_tests
  proto_test_sources += name + '_test.cc'
endforeach
proto_test_objects = static_library(
  'proto_tests',
  proto_test_sources,
  dependencies : [gtest_dep, messages_dep, batch_dep, codec_deps],
  build_by_default : false,
  cpp_pch : '../../support/precompiled/test.h',
)
foreach name : message_tests + batch_tests
  test(
    name,
    executable(
      name.split('/')[1] + '_test',
      objects : proto_test_objects.extract_objects(name + '_test.cc'),
      dependencies : [gtest_dep, batch_dep, messages_dep, codec_deps],
    ),
    workdir : meson.project_source_root(),
    timeout : 120,
    suite : 'unit',
  )
endforeach
test(
  'generator',
  python,
  args : ['-m', 'unittest', 'tests/unit/proto/gen/generator_test.py'],
  workdir : meson.project_source_root(),
)
