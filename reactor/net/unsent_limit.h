// UnsentLimit: how much a socket takes that its peer has no room for yet. Left to itself the kernel takes 4 MiB, and
// some hundred consumers that do not read use up the machine's memory for TCP: then it drops everybody's packets. So a
// socket takes little. But who is handed little at a time wakes the shard often: a few sockets of each shard, whose
// peers have shown that they read, are without a limit. What is on its way is never limited, so distance costs nothing.
//
// Owner shard: the connection's. Lifetime: a part of its SendQueue; the places outlive it.
#pragma once

#include <cstdint>

#include "reactor/core/io.h"

namespace pelton {

// For sockets without a limit; one for each shard.
struct UnlimitedPlaces {
  uint32_t free = 32;
};

class UnsentLimit {
 public:
  static constexpr uint32_t kBytes = 128 * 1024;
  // More than a peer's kernel takes unasked.
  static constexpr uint64_t kReadsAfter = uint64_t{8} << 20;

  UnsentLimit(Io& io, SocketFd socket, UnlimitedPlaces& places, bool is_set = false) : places_(places) {
    if (!is_set) io.limit_unsent(socket, kBytes);
  }
  ~UnsentLimit() { places_.free += has_place_ ? 1 : 0; }
  UnsentLimit(const UnsentLimit&) = delete;
  UnsentLimit& operator=(const UnsentLimit&) = delete;

  bool is_lifted() const { return has_place_; }
  // The socket takes no more, after `sent_bytes` in all.
  void on_full(Io& io, SocketFd socket, uint64_t sent_bytes) {
    if (has_place_ || sent_bytes < kReadsAfter || places_.free == 0) return;
    --places_.free;
    has_place_ = true;
    io.limit_unsent(socket, 0);
  }

 private:
  UnlimitedPlaces& places_;
  bool has_place_ = false;
};

}  // namespace pelton
