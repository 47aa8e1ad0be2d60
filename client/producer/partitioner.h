// The built-in partitioner: a hash for keys, and the adaptive sticky choice of KIP-794 for other records.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

#include "client/producer/producer_config.h"
#include "client/producer/topic.h"
#include "proto/records/murmur2.h"

namespace pelton::client::detail::produce {

using proto::murmur2;

// Returns the partition that librdkafka chooses for a key, or nothing if the rule allows any partition.
std::optional<int32_t> partition_by_rule(KeyRule rule, NullableBytes key, int32_t partition_count);

// Chooses the next partition for records without a key. Any thread may use it.
class StickyPartitioner {
 public:
  StickyPartitioner(const ProducerConfig& config, uint64_t seed) : config_(config), random_state_(seed) {}

  // The topic must have had metadata. The cost does not depend on its number of partitions.
  Partition& choose(const Topic& topic, uint64_t now_ns);

  // The sender reports whether a broker has ready batches that it does not accept.
  void set_stalled(int32_t broker, bool stalled, uint64_t now_ns);

 private:
  uint64_t random_below(uint64_t bound);
  bool unavailable(int32_t broker, uint64_t now_ns);

  const ProducerConfig& config_;
  std::atomic<uint64_t> random_state_;
  std::mutex mutex_;
  std::map<int32_t, uint64_t> stalled_since_ns_;
};

}  // namespace pelton::client::detail::produce
