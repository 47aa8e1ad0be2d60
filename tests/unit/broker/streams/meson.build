unit_programs += {
  'name' : 'streams',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'streams/convergence_test.cc',
    'streams/heartbeat_test.cc',
    'streams/records_test.cc',
    'streams/sticky_assignor_test.cc',
    'streams/topology_test.cc',
  ],
}
