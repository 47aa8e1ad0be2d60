#include "reactor/linux/pipe_pool.h"

#include <cerrno>

#include <fcntl.h>
#include <unistd.h>

#include "reactor/base/check.h"

namespace pelton {
namespace {

void close_both(const Pipe& pipe) {
  ::close(pipe.out);
  ::close(pipe.in);
}

int64_t splice_some(int from, loff_t* position, int to, size_t length, unsigned flags) {
  while (true) {
    ssize_t moved = ::splice(from, position, to, nullptr, length, flags);
    if (moved >= 0) return moved;
    if (errno != EINTR) return -errno;
  }
}

}  // namespace

PipePool::~PipePool() {
  CHECK(lent_ == 0, "a pipe outlives its pool");
  for (const Pipe& pipe : free_) close_both(pipe);
}

std::optional<Pipe> PipePool::borrow() {
  if (!free_.empty()) {
    Pipe pipe = free_.back();
    free_.pop_back();
    ++lent_;
    return pipe;
  }
  if (lent_ >= kMost) return std::nullopt;
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return std::nullopt;
  // Refused beyond a user's share of pipe memory: the default of 64 KiB does too.
  (void)::fcntl(ends[1], F_SETPIPE_SZ, static_cast<int>(kCapacity));
  ++lent_;
  return Pipe{.out = ends[0], .in = ends[1]};
}

void PipePool::give_back(const Pipe& pipe, bool empty) {
  CHECK(lent_ > 0, "a pipe that was not lent");
  --lent_;
  if (empty) {
    free_.push_back(pipe);
  } else {
    close_both(pipe);
  }
}

namespace posix {

int64_t fill_pipe(const Pipe& pipe, FileFd file, uint64_t position, size_t length) {
  auto offset = static_cast<loff_t>(position);
  return splice_some(file, &offset, pipe.in, length, SPLICE_F_MOVE);
}

int64_t try_drain_pipe(SocketFd socket, const Pipe& pipe, size_t length, bool more) {
  unsigned flags = SPLICE_F_MOVE | SPLICE_F_NONBLOCK | (more ? SPLICE_F_MORE : 0u);
  return splice_some(pipe.out, nullptr, socket, length, flags);
}

}  // namespace posix
}  // namespace pelton
