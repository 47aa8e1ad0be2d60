gtest_dep = dependency('gtest')
gmock_dep = dependency('gmock')
python = import('python').find_installation('python3')
# Test code is large and runs once, so optimizing it costs more time than it saves.
unoptimized = ['optimization=0']

# Plain `meson test` leaves out the suites that download Apache Kafka, run benchmarks or take long.
add_test_setup('quick', exclude_suites : ['golden', 'bench', 'more_seeds'], timeout_multiplier : 10, is_default : true)

subdir('support')
subdir('unit')
subdir('client')
subdir('golden')
subdir('sim')
if get_option('fuzz')
  subdir('fuzz')
endif
foreach module, programs : module_tests
  alias_target(module + '_tests', programs)
endforeach
alias_target('unit_tests', unit_tests)
alias_target('simulations', simulations, sim_world_test, sim_test, cluster_sim_test)
