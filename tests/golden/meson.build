# The sanitizers would see nothing here that the unit tests and the fuzzers do not show them.
if not sanitized
  subdir('codec')
  subdir('config')
  subdir('principals')
  subdir('syntax')
  alias_target('golden_tools', codec_tool, config_table_tool, principal_mapping_tool, syntax_tool)
endif
