subdir('cli')
cli_log_lib = static_library(
  'cli_log',
  folder_units ? custom_target(input : log_sources, output : 'cli_log.cc', kwargs : unit_of) : log_sources,
  dependencies : [client_dep, broker_dep],
)
cli_restore_lib = static_library(
  'cli_restore',
  folder_units ? custom_target(input : restore_sources, output : 'cli_restore.cc', kwargs : unit_of) : restore_sources,
  dependencies : [client_dep, broker_dep],
  override_options : cold,
)
cli_rules_lib = static_library(
  'cli_rules',
  folder_units ? custom_target(input : rules_sources, output : 'cli_rules.cc', kwargs : unit_of) : rules_sources,
  dependencies : client_uses,
  override_options : cold,
)
cli_cluster_lib = static_library(
  'cli_cluster',
  folder_units ? custom_target(input : cluster_sources, output : 'cli_cluster.cc', kwargs : unit_of) : cluster_sources,
  link_with : cli_rules_lib,
  dependencies : client_dep,
  override_options : cold,
)
cli_admin_lib = static_library(
  'cli_admin',
  folder_units ? custom_target(input : admin_sources, output : 'cli_admin.cc', kwargs : unit_of) : admin_sources,
  dependencies : client_dep,
  override_options : cold,
)
subdir('console')
subdir('perf')
cli_program = executable(
  'pelton-cli',
  folder_units ? custom_target(input : sources, output : 'cli.cc', kwargs : unit_of) : sources,
  link_with : [cli_admin_lib, cli_cluster_lib, cli_console_lib, cli_log_lib, cli_perf_lib, cli_restore_lib, version_lib],
  dependencies : client_dep,
  install : true,
)
