cli_base_sources = files(
  'command.cc',
  'confirm.cc',
  'format.cc',
  'help.cc',
  'password.cc',
  'results.cc',
  'terminal.cc',
  'text_file.cc',
  'times.cc',
)
