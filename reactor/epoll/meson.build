sources = files(
  'epoll_acceptors.cc',
  'epoll_buffers.cc',
  'epoll_io.cc',
  'epoll_set.cc',
)
