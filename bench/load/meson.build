# The load suite's programs: tools/build release load_programs, then bench/load/run. They are built by default, except
# with sanitizers, so that a change that breaks them is noticed.
# This folder is no place to look for headers in: its script `compare` would be taken for the standard's.
load_sources = {
  'sockets' : files(
    'client/endpoint.cc',
    'client/latency_histogram.cc',
    'client/sockets.cc',
    'client/stream.cc',
  ),
  'client' : files(
    'client/broker_link.cc',
    'client/kafka_client.cc',
    'client/partition_requests.cc',
    'client/pipelined_connection.cc',
    'client/session_consumer.cc',
    'client/share_consumer.cc',
    'client/topics.cc',
  ),
  'generator' : files(
    'programs/closed_load.cc',
    'programs/fetch_load.cc',
    'programs/generator.cc',
    'programs/open_load.cc',
  ),
}
load_uses = [client_net_dep]
load_libs = {}
foreach name, sources : load_sources
  unit = folder_units ? custom_target(input : sources, output : 'load_' + name + '.cc', kwargs : unit_of) : sources
  load_libs += {
    name : static_library(
      'load_' + name,
      unit,
      dependencies : load_uses,
      implicit_include_directories : false,
      build_by_default : false,
    ),
  }
endforeach
# CLI11 runs only at startup, but it must be optimized: the linker may choose this object's copies of std::string and
# std::vector functions for the whole program.
load_options_lib = static_library(
  'load_options',
  'client/options.cc',
  dependencies : [base_dep, dependency('CLI11')],
  implicit_include_directories : false,
  build_by_default : false,
)
load_sockets_dep = declare_dependency(link_with : [load_libs['sockets'], load_options_lib], dependencies : reactor_dep)

load_names = [
  'catch_up',
  'commit_probe',
  'delay_relay',
  'fan_out',
  'freeze_probe',
  'handshakes',
  'idle_connections',
  'latency_probe',
  'load_generator',
  'long_poll',
  'modelled_disk',
  'overload',
  'paced_load',
  'raw_broker',
  'raw_commits',
  'raw_delivery',
  'raw_handshake',
  'session_load',
  'slow_readers',
  'start_probe',
]
load_mains = []
foreach name : load_names
  load_mains += 'programs' / name + '.cc'
endforeach
# Meson shares a precompiled header only within a target, so this library compiles the programs. Nothing links it.
load_objects = static_library(
  'load_objects',
  load_mains,
  cpp_args : pch_args,
  cpp_pch : 'programs/precompiled.h',
  dependencies : load_uses,
  implicit_include_directories : false,
  build_by_default : false,
)
load_programs = []
foreach name : load_names
  load_programs += executable(
    name,
    objects : load_objects.extract_objects('programs' / name + '.cc'),
    link_with : [load_libs['generator'], load_libs['client']],
    dependencies : [load_sockets_dep, load_uses],
    implicit_include_directories : false,
    build_by_default : not sanitized,
  )
endforeach
client_programs = {'pelton_client' : client_dep, 'raw_client' : client_net_dep}
rdkafka_dep = dependency('rdkafka', method : 'pkg-config', required : false)
if rdkafka_dep.found()
  client_programs += {'rdkafka_client' : rdkafka_dep}
endif
foreach name, client : client_programs
  load_programs += executable(
    name,
    files('programs' / name + '.cc'),
    link_with : name == 'raw_client' ? load_libs['client'] : [],
    dependencies : [load_sockets_dep, client],
    implicit_include_directories : false,
    build_by_default : not sanitized,
  )
endforeach
alias_target('load_programs', load_programs)
if not sanitized
  foreach name, script : {'raw programs' : 'programs_test.py', 'load program errors' : 'program_errors_test.py'}
    test(
      name,
      python,
      args : files('../../tests/unit/bench' / script),
      env : {'PELTON_BUILD_DIR' : meson.project_build_root(), 'PYTHONDONTWRITEBYTECODE' : '1'},
      depends : load_programs,
      suite : 'bench',
      timeout : 300,
    )
  endforeach
endif

test(
  'latency histogram',
  executable(
    'latency_histogram_test',
    files('../../tests/unit/bench/latency_histogram_test.cc'),
    dependencies : [unit_main_dep, load_sockets_dep],
    override_options : unoptimized,
    implicit_include_directories : false,
  ),
  suite : sanitized ? 'more_seeds' : 'bench',
)
