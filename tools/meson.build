subdir('cli')
cli_program = executable(
  'pelton-cli',
  folder_units ? custom_target(input : sources, output : 'cli.cc', kwargs : unit_of) : sources,
  cpp_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
  dependencies : client_dep,
  install : true,
)
