// PipePool: the pipes of one shard, through which bytes go from a file to a socket without passing through the
// process (splice(2), Linux 2.6.17).
//
// Owner shard: its Io's. Lifetime: a part of the Io. Bounds: kMost pipes, each holds up to kCapacity bytes of
// pages that are the page cache's own. A pipe that was left with bytes in it is never lent again: nobody else may
// get them.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class PipePool {
 public:
  static constexpr size_t kMost = 32;
  static constexpr size_t kCapacity = 256 * 1024;

  PipePool() = default;
  PipePool(const PipePool&) = delete;
  PipePool& operator=(const PipePool&) = delete;
  ~PipePool();

  // nullopt: all are lent, or the process has no descriptors left.
  std::optional<Pipe> borrow();
  void give_back(const Pipe& pipe, bool empty);

 private:
  std::vector<Pipe> free_;
  size_t lent_ = 0;
};

namespace posix {

// Moves up to `length` bytes; may wait for the disk. Bytes moved (0 = the file ends there) or a negative errno.
int64_t fill_pipe(const Pipe& pipe, FileFd file, uint64_t position, size_t length);
// Bytes taken or a negative errno (-EAGAIN: the socket is full). As sendfile it needs SIGPIPE ignored.
int64_t try_drain_pipe(SocketFd socket, const Pipe& pipe, size_t length, bool more);

}  // namespace posix
}  // namespace pelton
