unit_programs += {
  'name' : 'producer',
  'folder' : 'client/producer',
  'files' : [
    'accumulator_test.cc',
    'batch_test.cc',
    'config_test.cc',
    'lifecycle_test.cc',
    'record_clock_test.cc',
    'retry_test.cc',
    'transaction_test.cc',
    'try_send_test.cc',
  ],
  'uses' : producer_dep,
}

# It replaces operator new, which ThreadSanitizer's runtime does too.
if not get_option('b_sanitize').contains('thread')
  unit_programs += {
    'name' : 'producer_allocation',
    'folder' : 'client/producer',
    'files' : ['allocation_test.cc'],
    'uses' : producer_dep,
  }
endif
