cli_main_sources = files(
  'completion.cc',
  'main.cc',
)
