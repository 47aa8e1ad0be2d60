sources = files(
  'uring_acceptors.cc',
  'uring_buffers.cc',
  'uring_io.cc',
  'uring_ring.cc',
  'uring_setup.cc',
)
