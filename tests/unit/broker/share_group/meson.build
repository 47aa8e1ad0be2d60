unit_programs += {
  'name' : 'share_group',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : [
    'share_group/membership_test.cc',
    'share_group/records_test.cc',
    'share_group/simple_assignor_test.cc',
    'share_group/state_changes_test.cc',
  ],
}
