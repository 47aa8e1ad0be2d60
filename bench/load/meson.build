# The load suite's programs: tools/build release load_programs, then bench/load/run. Built by default, so that both
# compilers read them.
# This folder is no place to look for headers in: its script `compare` would be taken for the standard's.
openssl = dependency('openssl', version : '>=3.0')
load_sockets_lib = static_library(
  'load_sockets',
  files(
    'client/endpoint.cc',
    'client/latency_histogram.cc',
    'client/options.cc',
    'client/sockets.cc',
    'client/stream.cc',
  ),
  include_directories : root_include,
  dependencies : [base_dep, openssl],
  implicit_include_directories : false,
)
load_sockets_dep = declare_dependency(link_with : load_sockets_lib, dependencies : [base_dep, openssl])
load_client_lib = static_library(
  'load_client',
  files('client/kafka_client.cc', 'client/partition_requests.cc', 'client/session_consumer.cc'),
  dependencies : [batch_dep, load_sockets_dep, messages_dep],
  implicit_include_directories : false,
)
load_client_dep = declare_dependency(
  link_with : load_client_lib,
  dependencies : [batch_dep, load_sockets_dep, messages_dep],
)

load_programs = []
foreach name : ['raw_echo', 'raw_handshake', 'raw_produce_ceiling']
  load_programs += executable(
    name,
    files('programs' / name + '.cc'),
    dependencies : [load_sockets_dep, threads_dep],
    implicit_include_directories : false,
  )
endforeach
foreach name : [
  'fan_out',
  'group_rebalance',
  'handshakes',
  'idle_connections',
  'latency_probe',
  'long_poll',
  'overload',
  'raw_fetch_ceiling',
  'session_load',
  'slow_readers',
  'start_probe',
  'topic_load',
]
  load_programs += executable(
    name,
    files('programs' / name + '.cc'),
    dependencies : [load_client_dep, threads_dep],
    implicit_include_directories : false,
  )
endforeach
load_programs += executable(
  'load_generator',
  files(
    'programs/closed_load.cc',
    'programs/fetch_load.cc',
    'programs/generator.cc',
    'programs/load_generator.cc',
    'programs/open_load.cc',
    'client/pipelined_connection.cc',
  ),
  dependencies : [load_client_dep, reactor_dep],
  implicit_include_directories : false,
)
alias_target('load_programs', load_programs)

test(
  'latency histogram',
  executable(
    'latency_histogram_test',
    files('../../tests/unit/bench/latency_histogram_test.cc'),
    dependencies : [gtest_dep, load_sockets_dep],
    implicit_include_directories : false,
  ),
  suite : 'unit',
)
