unit_programs += {
  'name' : 'client_consumer',
  'folder' : 'client/consumer',
  'files' : ['classic_test.cc', 'consumer_test.cc', 'fetch_session_test.cc', 'group_test.cc', 'record_reader_test.cc', 'share_test.cc'],
  'uses' : consumer_dep,
}
