// TestIo is an EpollIo for unit tests. It has few receive buffers, so that a test can exhaust them. By default it has
// no worker threads, so a file operation always completes in the next poll().
#pragma once

#include <cstdint>

#include "reactor/base/check.h"
#include "reactor/epoll/epoll_io.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::test {

class TestIo : public EpollIo {
 public:
  static constexpr uint32_t kBuffers = 16;
  static constexpr uint32_t kBufferSize = 16 * 1024;

  TestIo() : TestIo(0) {}
  explicit TestIo(uint32_t file_workers)
      : EpollIo({.receive_buffers = kBuffers,
                 .receive_buffer_size = kBufferSize,
                 .max_file_workers = file_workers,
                 .force_cache_probe = true}) {
    posix::ignore_sigpipe();
    bool is_set_up = set_up().has_value();
    CHECK(is_set_up);
  }
};

// No time passes, so a budget of time never ends.
struct StoppedClock final : TestIo {
  uint64_t now_ns() override { return 0; }
};

}  // namespace pelton::test
