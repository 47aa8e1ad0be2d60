cli_apply_sources = files(
  'apply_command.cc',
  'apply_plan.cc',
  'declarations.cc',
  'declared_acls.cc',
  'declared_topic.cc',
  'export_command.cc',
  'export_file.cc',
  'strimzi_topics.cc',
  'yaml_fields.cc',
  'yaml_tree.cc',
  'yaml_writer.cc',
)
