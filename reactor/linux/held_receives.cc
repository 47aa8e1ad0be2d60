#include "reactor/linux/held_receives.h"

#include <algorithm>
#include <utility>

#include "reactor/linux/posix_sockets.h"

namespace pelton {
namespace {

// Holding takes two system calls: not for one TLS record.
constexpr uint32_t kFewestBytes = 24 * 1024;
constexpr uint32_t kMostBytes = 128 * 1024;
constexpr size_t kMostHeld = 64;
constexpr uint64_t kLongestNs = 20'000'000;

}  // namespace

HeldReceives::HeldReceives() { held_.reserve(kMostHeld); }

void HeldReceives::hold(SocketFd socket, RecvOp& op) {
  if (op.awaited < kFewestBytes || op.more_waits || held_.size() == kMostHeld) return;
  posix::readable_from(socket, std::min(op.awaited, kMostBytes));
  op.held_back = socket;
  held_.push_back({&op, posix::monotonic_ns() + kLongestNs});
}

void HeldReceives::let_go(RecvOp& op) {
  if (op.held_back < 0) return;
  posix::readable_from(std::exchange(op.held_back, -1), 1);
  held_.erase(std::ranges::find(held_, &op, &Held::op));
}

// A lower mark wakes who waits (Linux 4.18).
void HeldReceives::let_go_overdue() {
  while (!held_.empty() && held_.front().until_ns <= posix::monotonic_ns()) let_go(*held_.front().op);
}

std::optional<uint64_t> HeldReceives::next_ns() const {
  if (held_.empty()) return std::nullopt;
  return held_.front().until_ns;
}

}  // namespace pelton
