subdir('cli')
# The program is defined here because scripts expect it at tools/pelton-cli in the build directory.
cli_program = executable(
  'pelton-cli',
  folder_units ? custom_target(input : cli_sources, output : 'cli.cc', kwargs : unit_of) : cli_sources,
  link_with : cli_libs + [version_lib],
  # pugixml's archive needs functions of std::string. If libstdc++ came only after the archives, the linker would take
  # them from any unit of the broker that has a copy, and with that unit most of the broker.
  dependencies : [client_dep, compiler.find_library('stdc++', required : false)],
  override_options : cold,
  install : true,
)
