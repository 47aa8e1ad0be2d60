#include "broker/replica/isr/replication_throttle.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/isr/isr_shard.h"

namespace pelton::broker {

ThrottlePriority throttle_priority(const PartitionInfo& partition, int32_t replica) {
  if (partition.extra == nullptr || partition.extra->adding_replicas.empty()) return ThrottlePriority::kExisting;
  const bool adding = std::ranges::count(partition.extra->adding_replicas, replica) > 0;
  return adding ? ThrottlePriority::kAdding : ThrottlePriority::kExempt;
}

uint64_t ThrottleClock::delay_ns(uint64_t now_ns, ThrottlePriority priority) const {
  if (priority == ThrottlePriority::kExempt) return 0;
  if (priority == ThrottlePriority::kExisting) now_ns += kExistingDebtNs;
  return std::max(paid_at_ns_.load(std::memory_order_relaxed), now_ns) - now_ns;
}

void ThrottleClock::record(uint64_t bytes, int64_t bytes_per_second, uint64_t now_ns) {
  const double exact = static_cast<double>(bytes) * 1e9 / static_cast<double>(std::max<int64_t>(bytes_per_second, 1));
  const auto cost_ns = static_cast<uint64_t>(std::min(exact, static_cast<double>(kMaxCreditNs + kMaxDebtNs)));
  const uint64_t earliest = now_ns - std::min(now_ns, kMaxCreditNs);
  uint64_t before = paid_at_ns_.load(std::memory_order_relaxed);
  while (!paid_at_ns_.compare_exchange_weak(before, std::min(std::max(before, earliest) + cost_ns, now_ns + kMaxDebtNs),
                                            std::memory_order_relaxed)) {
  }
}

uint64_t ReplicationThrottle::delay_ns(ThrottlePriority priority) const {
  return rate() == ClusterConfig::kUnthrottled ? 0 : clock_.delay_ns(here_.shard.loop().now_ns(), priority);
}

void ReplicationThrottle::record(uint64_t bytes) const {
  if (bytes > 0 && rate() != ClusterConfig::kUnthrottled) clock_.record(bytes, rate(), here_.shard.loop().now_ns());
}

int64_t ReplicationThrottle::rate() const {
  const ClusterConfig& config = here_.config.cluster;
  return kind_ == Kind::kLeader ? config.leader_throttled_rate : config.follower_throttled_rate;
}

}  // namespace pelton::broker
