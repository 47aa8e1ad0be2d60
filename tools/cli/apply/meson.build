cli_apply_sources = files(
  'apply_command.cc',
  'apply_plan.cc',
  'declarations.cc',
  'declared_acls.cc',
  'declared_topic.cc',
  'strimzi_topics.cc',
  'yaml_fields.cc',
  'yaml_tree.cc',
)
