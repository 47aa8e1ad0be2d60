benchmark_dep = dependency('benchmark', required : false)

# Figures of the machine part: build/release/bench/micro/micro_bench
if benchmark_dep.found() and not sanitized
  sources = files(
    'echo_bench.cc',
    'idle_bench.cc',
    'mailbox_bench.cc',
    'main.cc',
    'planner_bench.cc',
    'produce_bench.cc',
    'record_bench.cc',
    'remote_segments_bench.cc',
    'wheel_bench.cc',
  )
  micro_bench = executable(
    'micro_bench',
    folder_units ? custom_target(input : sources, output : 'micro_unit.cc', kwargs : unit_of) : sources,
    link_with : cli_rules_lib,
    dependencies : [benchmark_dep, broker_dep, client_uses],
    build_by_default : false,
  )
  tls_bench = executable(
    'tls_bench',
    files('main.cc', 'tls_bench.cc'),
    dependencies : [benchmark_dep, gtest_dep, reactor_dep],
    build_by_default : false,
  )
  test('tls bench', tls_bench, args : '--benchmark_min_time=0.001', suite : 'bench', timeout : 120)
  # That every bench runs to its end; its figures are no figures.
  test('micro bench', micro_bench, args : '--benchmark_min_time=0.001', suite : 'bench', timeout : 120)
endif
