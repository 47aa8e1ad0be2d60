unit_programs += {
  'name' : 'share',
  'folder' : 'broker',
  'uses' : [broker_dep],
  'files' : ['share/delivery_model_test.cc', 'share/delivery_window_test.cc', 'share/offset_reset_test.cc'],
}
