# Compiled together, so that their common headers are read once, and linked by themselves: some of them look at the
# whole process.
reactor_tests = [
  'core/buffer_pool_test',
  'tls/handshake_line_test',
  'workers/helper_threads_test',
  'workers/helper_turns_test',
  'core/io_test',
  'base/log_test',
  'core/loop_test',
  'core/mailbox_test',
  'linux/page_cache_test',
  'linux/posix_files_test',
  'linux/posix_sockets_test',
  'net/read_ahead_test',
  'net/send_turns_test',
  'core/shard_test',
  'net/socket_test',
  'core/timer_wheel_test',
  'tls/tls_context_test',
  'tls/tls_session_test',
  'tls/tls_stream_test',
  'uring/uring_reads_test',
  'uring/uring_ring_test',
  'uring/uring_setup_test',
]
reactor_test_sources = []
foreach name : reactor_tests
  reactor_test_sources += name + '.cc'
endforeach
reactor_test_deps = [gtest_dep, gmock_dep, poll_io_dep, fmt_dep]
reactor_test_objects = static_library(
  'reactor_tests',
  reactor_test_sources,
  dependencies : reactor_test_deps,
  build_by_default : false,
  cpp_pch : '../../support/precompiled/test.h',
)
foreach name : reactor_tests
  test(
    name,
    executable(name.split('/')[1], objects : reactor_test_objects.extract_objects(name + '.cc'), dependencies : reactor_test_deps),
    suite : 'unit',
  )
endforeach
