unit_programs += {
  'name' : 'share_state',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'share_state/dead_letter_batch_test.cc',
    'share_state/share_coordinator_test.cc',
    'share_state/state_ranges_test.cc',
  ],
}
