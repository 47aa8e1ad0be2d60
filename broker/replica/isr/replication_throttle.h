// ReplicationThrottle limits one kind of replication traffic to a rate that all shards of the broker share.
#pragma once

#include <atomic>
#include <cstdint>

namespace pelton::broker {

struct BrokerShard;
struct PartitionInfo;

// The order in which the throttled replicas outside the ISR get the rate.
enum class ThrottlePriority : uint8_t {
  kExempt,  // The throttle is meant for other replicas, which are being added to the partition. The bytes still count.
  kExisting,
  kAdding,
};

ThrottlePriority throttle_priority(const PartitionInfo& partition, int32_t replica);

// The time at which the bytes recorded so far are paid for. Any thread may use it.
class ThrottleClock {
 public:
  // Unused time is saved up to this limit, so that a caller that wakes late still reaches the rate.
  static constexpr uint64_t kMaxCreditNs = 1'000'000'000;
  // Exempt replicas may exceed the rate for any time. Apache Kafka forgets traffic after this window too.
  static constexpr uint64_t kMaxDebtNs = 11'000'000'000;
  // Existing replicas continue at this debt, so added ones get only the rate that they leave.
  static constexpr uint64_t kExistingDebtNs = 2'000'000'000;

  [[nodiscard]] uint64_t delay_ns(uint64_t now_ns, ThrottlePriority priority = ThrottlePriority::kAdding) const;
  void record(uint64_t bytes, int64_t bytes_per_second, uint64_t now_ns);

 private:
  std::atomic<uint64_t> paid_at_ns_{0};
};

// One shard's access to a shared clock. It follows changes of the configured rate.
class ReplicationThrottle {
 public:
  enum class Kind : uint8_t { kLeader, kFollower };

  ReplicationThrottle(const BrokerShard& here, Kind kind, ThrottleClock& clock)
      : here_(here), kind_(kind), clock_(clock) {}

  // Returns how long throttled traffic must pause, which is 0 if it may flow now.
  [[nodiscard]] uint64_t delay_ns(ThrottlePriority priority) const;
  void record(uint64_t bytes) const;
  // Returns the bytes per second, or ClusterConfig::kUnthrottled.
  [[nodiscard]] int64_t rate() const;

 private:
  const BrokerShard& here_;
  Kind kind_;
  ThrottleClock& clock_;
};

}  // namespace pelton::broker
