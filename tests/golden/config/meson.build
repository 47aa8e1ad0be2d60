# The tables of configuration keys against the definitions in Apache Kafka's jars.
config_table_tool = executable(
  'config_table_tool',
  'table_tool.cc',
  dependencies : [broker_dep],
  override_options : unoptimized,
)
test(
  'config_agreement',
  python,
  args : [files('agreement.py'), '--tool', config_table_tool],
  suite : 'golden',
  timeout : 300,
)
