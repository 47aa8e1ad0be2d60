// HeldReceives: receives that the kernel ends only when what they await has come (RecvOp::awaited, SO_RCVLOWAT), so
// that a large request wakes the shard once and not for each packet.
//
// Owner: one Io. Invariants: few are held, and none for long. What has come lies in the machine's memory for TCP
// meanwhile, and may be something else than was awaited (a TLS alert). A socket is as before when its receive has
// ended: the next to read may be another shard.
//
// The low-water mark is raised for at most 64 sockets per shard, to at most 128 KiB, for at most 20 ms. Without these
// bounds, 3,000 half-sent requests held 269 MiB of the machine's TCP memory.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class HeldReceives {
 public:
  HeldReceives();

  // Of a receive that is about to start, if that is worth it.
  void hold(SocketFd socket, RecvOp& op);
  // Of any that has ended.
  void let_go(RecvOp& op);
  // Those that were held long enough end with what there is.
  void let_go_overdue();
  // When the next is overdue, on the monotonic clock.
  std::optional<uint64_t> next_ns() const;

 private:
  struct Held {
    RecvOp* op;
    uint64_t until_ns;
  };
  std::vector<Held> held_;  // the oldest first
};

}  // namespace pelton
