#include "broker/replica/remote/remote_quota.h"

#include <algorithm>

#include "broker/core/config/remote_config.h"

namespace pelton::broker {

uint64_t RemoteQuota::delay_ns(int64_t bytes_per_second, uint64_t now_ns) {
  if (bytes_per_second == RemoteConfig::kUnthrottled) return 0;
  const auto rate = static_cast<double>(std::max<int64_t>(bytes_per_second, 1));
  const std::lock_guard guard(mutex_);
  pay(rate, now_ns);
  return static_cast<uint64_t>(std::clamp(debt_bytes_ / rate, 0.0, 1.0) * 1e9);
}

void RemoteQuota::record(uint64_t bytes, int64_t bytes_per_second, uint64_t now_ns) {
  if (bytes_per_second == RemoteConfig::kUnthrottled) return;
  const std::lock_guard guard(mutex_);
  pay(static_cast<double>(bytes_per_second), now_ns);
  debt_bytes_ += static_cast<double>(bytes);
}

// Up to 1 s of unused time is saved, so that a caller that wakes late still reaches the rate.
void RemoteQuota::pay(double rate, uint64_t now_ns) {
  now_ns = std::max(now_ns, paid_ns_);  // Each shard reads the clock once per iteration.
  debt_bytes_ = std::max(debt_bytes_ - rate * static_cast<double>(now_ns - paid_ns_) / 1e9, -rate);
  paid_ns_ = now_ns;
}

}  // namespace pelton::broker
