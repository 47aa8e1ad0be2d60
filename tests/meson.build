gtest_dep = dependency('gtest')
gmock_dep = dependency('gmock')
python = import('python').find_installation('python3')
# Test code is large and runs once, so optimizing it costs more time than it saves.
unoptimized = ['optimization=0']

subdir('support')
subdir('unit')
subdir('client')
subdir('golden')
subdir('sim')
if get_option('fuzz')
  subdir('fuzz')
endif
