sources = files(
  'broker_problems.cc',
  'disk_probes.cc',
  'kept_space.cc',
  'problem_finder.cc',
  'problem_list.cc',
  'remote_problems.cc',
  'replica_problems.cc',
)
