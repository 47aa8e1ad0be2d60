subdir('base')
subdir('rules')
subdir('connection')
subdir('operations')
subdir('records')
subdir('admin')
subdir('security')
subdir('apply')
subdir('cluster')
subdir('log')
subdir('restore')
subdir('perf')
subdir('console')
subdir('main')

# Each library is one translation unit. The unit tests link the rules without the rest of the tool.
sources = cli_rules_sources
cli_rules_lib = static_library(
  'cli_rules',
  folder_units ? custom_target(input : sources, output : 'cli_rules.cc', kwargs : unit_of) : sources,
  dependencies : client_uses,
  override_options : cold,
)

# These folders handle every record, so they are built without the cold options.
sources = cli_base_sources
cli_base_lib = static_library(
  'cli_base',
  folder_units ? custom_target(input : sources, output : 'cli_base.cc', kwargs : unit_of) : sources,
  dependencies : client_dep,
)
sources = cli_records_sources + cli_perf_sources
cli_records_lib = static_library(
  'cli_records',
  folder_units ? custom_target(input : sources, output : 'cli_records.cc', kwargs : unit_of) : sources,
  dependencies : client_dep,
)
sources = cli_log_sources
cli_log_lib = static_library(
  'cli_log',
  folder_units ? custom_target(input : sources, output : 'cli_log.cc', kwargs : unit_of) : sources,
  dependencies : [client_dep, broker_dep],
)

sources = cli_operations_sources + cli_cluster_sources
cli_cluster_lib = static_library(
  'cli_cluster',
  folder_units ? custom_target(input : sources, output : 'cli_cluster.cc', kwargs : unit_of) : sources,
  dependencies : client_dep,
  override_options : cold,
)
sources = cli_apply_sources
cli_apply_lib = static_library(
  'cli_apply',
  folder_units ? custom_target(input : sources, output : 'cli_apply.cc', kwargs : unit_of) : sources,
  dependencies : [client_dep, broker_dep, dependency('yaml-0.1')],
  override_options : cold,
)
sources = cli_restore_sources
cli_restore_lib = static_library(
  'cli_restore',
  folder_units ? custom_target(input : sources, output : 'cli_restore.cc', kwargs : unit_of) : sources,
  dependencies : [client_dep, broker_dep],
  override_options : cold,
)
sources = cli_console_sources
cli_console_lib = static_library(
  'cli_console',
  folder_units ? custom_target(input : sources, output : 'cli_console.cc', kwargs : unit_of) : sources,
  console_assets,
  dependencies : [client_dep, broker_dep],
  override_options : cold,
)

cli_libs = [
  cli_apply_lib, cli_base_lib, cli_cluster_lib, cli_console_lib, cli_log_lib, cli_records_lib, cli_restore_lib,
  cli_rules_lib,
]
cli_sources = cli_connection_sources + cli_admin_sources + cli_security_sources + cli_main_sources
