fmt_dep = dependency('fmt')
base_lib = static_library(
  'base',
  files('base/check.cc', 'base/log.cc', 'base/printable.cc', 'base/result.cc', 'base/uuid.cc'),
  include_directories : root_include,
  dependencies : [dependency('spdlog'), fmt_dep],
)
base_dep = declare_dependency(
  link_with : base_lib,
  include_directories : root_include,
  dependencies : fmt_dep,
)

liburing_dep = dependency('liburing')
openssl_dep = dependency('openssl', version : '>=3.0')
threads_dep = dependency('threads')

reactor_lib = static_library(
  'reactor',
  files(
    'buffer_pool.cc',
    'byte_stream.cc',
    'cores.cc',
    'direct_sender.cc',
    'doorbell.cc',
    'file_system.cc',
    'file_system_syncer.cc',
    'handshake_line.cc',
    'held_receives.cc',
    'helper_limits.cc',
    'helper_threads.cc',
    'helper_turns.cc',
    'loop.cc',
    'page_cache.cc',
    'pipe_pool.cc',
    'posix_files.cc',
    'posix_sockets.cc',
    'read_ahead.cc',
    'send_pipe.cc',
    'send_queue.cc',
    'send_turns.cc',
    'shard.cc',
    'timer_wheel.cc',
    'tls_context.cc',
    'tls_sender.cc',
    'tls_session.cc',
    'tls_stream.cc',
    'turn_line.cc',
    'uring_acceptors.cc',
    'uring_buffers.cc',
    'uring_io.cc',
    'uring_reads.cc',
    'uring_ring.cc',
    'uring_setup.cc',
  ),
  dependencies : [base_dep, fmt_dep, liburing_dep, openssl_dep, threads_dep],
  cpp_pch : 'base/precompiled/common.h',
)
reactor_dep = declare_dependency(
  link_with : reactor_lib,
  dependencies : [base_dep, liburing_dep, openssl_dep, threads_dep],
)
