# Mapping rules of principals against Apache Kafka's own class.
principal_mapping_tool = executable(
  'principal_mapping_tool',
  'mapping_tool.cc',
  dependencies : [broker_dep],
  override_options : unoptimized,
)
test(
  'principal_agreement',
  python,
  args : [files('agreement.py'), '--tool', principal_mapping_tool],
  suite : 'golden',
  timeout : 300,
)
