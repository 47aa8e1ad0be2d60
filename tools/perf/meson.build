perf_sources = files(
  'commands.cc',
  'cpu_meter.cc',
  'load.cc',
  'reader.cc',
  'render.cc',
  'round.cc',
  'scratch_topic.cc',
  'summary.cc',
  'target.cc',
  'writer.cc',
)
cli_perf_lib = static_library(
  'cli_perf',
  folder_units ? custom_target(input : perf_sources, output : 'cli_perf.cc', kwargs : unit_of) : perf_sources,
  dependencies : client_dep,
)
