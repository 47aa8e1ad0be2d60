// HangGuard sends a member's clients away while one of its shards hangs (docs/design/failover.md#a-shard-that-hangs).
//
// The main thread owns it.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "broker/network/net/client_sockets.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

class HangGuard {
 public:
  HangGuard(ClientSockets& sockets, std::function<std::chrono::milliseconds()> session,
            std::function<bool()> has_controller)
      : sockets_(sockets), session_(std::move(session)), has_controller_(std::move(has_controller)) {}

  // Returns how often update() should be called.
  [[nodiscard]] std::chrono::microseconds interval() const;
  // `shard` has stood still for the longest time, not counting pauses of the whole process.
  void update(ShardId shard, std::chrono::microseconds stalled_for);

 private:
  ClientSockets& sockets_;
  std::function<std::chrono::milliseconds()> session_;
  std::function<bool()> has_controller_;
  bool refuses_ = false;
  bool failure_logged_ = false;
};

}  // namespace pelton::broker
