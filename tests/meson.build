gtest_dep = dependency('gtest')
gmock_dep = dependency('gmock')
python = import('python').find_installation('python3')
# Test code is large and runs once, so optimizing it costs more time than it saves.
unoptimized = ['optimization=0']

# Of the sanitizers' build, the part asan-core of tools/test needs core_tests, and the parts asan and fuzz also need
# selected_tests. The suite more_seeds runs only with --all.
core_tests = []
selected_tests = []
subdir('support')
subdir('unit')
subdir('client')
subdir('golden')
subdir('sim')
if get_option('fuzz')
  subdir('fuzz')
endif
alias_target('core_tests', core_tests)
alias_target('selected_tests', core_tests, selected_tests, sim_test, cluster_sim_test)
