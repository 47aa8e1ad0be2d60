# Oracles of the codec: our schemas against the definitions in Apache Kafka's jars, and random
# messages in both directions. Both need the jars (tests/support/fetch_kafka assembles them once).
random_messages = custom_target(
  'random_messages',
  input : 'gen_random.py',
  output : ['random_messages_0.cc', 'random_messages_1.cc'],
  depend_files : message_inputs + generator_modules,
  command : [python, '@INPUT@', meson.project_source_root() / 'proto/schema', '@OUTPUT@'],
)

codec_tool = executable(
  'codec_tool',
  'codec_tool.cc',
  'random_value.cc',
  random_messages,
  include_directories : root_include,
  dependencies : [all_messages_dep, fmt_dep],
  override_options : unoptimized,
)

test(
  'schema_agreement',
  python,
  args : [files('schema_agreement.py'), '--self-test'],
  suite : 'golden',
  timeout : 300,
)
test(
  'codec_oracle',
  python,
  args : [
    files('codec_oracle.py'),
    '--tool', codec_tool,
    '--work', meson.current_build_dir() / 'oracle',
  ],
  suite : 'golden',
  timeout : 300,
)
