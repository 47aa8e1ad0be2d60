// MemoryGuard restricts the budgets while the process nears the memory limit of its cgroup, because they add up to more
// than that limit. See "Memory" in docs/limits.md.
//
// It runs on one shard. Create it before that shard's event loop starts, and keep it until the loop has ended.
#pragma once

#include <cstdint>

#include "broker/core/shard/broker_shard.h"
#include "reactor/base/log.h"

namespace pelton::broker {

class MemoryGuard {
 public:
  MemoryGuard(BrokerShard& here, uint64_t limit_bytes);

 private:
  void poll();

  BrokerShard& here_;
  const uint64_t limit_bytes_;
  uint64_t watchful_until_ns_ = 0;
  uint64_t slows_until_ns_ = 0;
  uint64_t refuses_until_ns_ = 0;
  LogLimiter log_;
  Timer timer_ = Timer::bind<&MemoryGuard::poll>(this);
};

}  // namespace pelton::broker
