subdir('cli')
# The program is defined here because scripts expect it at tools/pelton-cli in the build directory.
cli_program = executable(
  'pelton-cli',
  folder_units ? custom_target(input : cli_sources, output : 'cli.cc', kwargs : unit_of) : cli_sources,
  link_with : cli_libs + [version_lib],
  dependencies : client_dep,
  override_options : cold,
  install : true,
)
