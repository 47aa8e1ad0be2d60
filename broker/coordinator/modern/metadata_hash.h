// The metadata hash of a group (KIP-1101). A group whose stored hash differs from the computed one is rebalanced, so
// the value must equal Apache Kafka's, or every group would rebalance when a directory moves between the brokers.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "broker/coordinator/modern/protocol_helpers.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::modern {

// Returns a broker's rack, if it is registered and has one.
using RackOf = std::function<std::optional<std::string_view>(int32_t broker)>;

int64_t topic_hash(const TopicInfo& topic, const RackOf& rack_of);
// The names are sorted. Topics that do not exist are ignored, and the hash of no topics is 0.
int64_t group_hash(const CatalogSnapshot& catalog, std::span<const std::string_view> topics);

// Keeps the hashes of topics, so that a change of one topic does not cost a pass over the partitions of all others.
class TopicHashes {
 public:
  // Returns the same value as the function above, if forget() has been called for each changed or removed topic.
  int64_t group_hash(const CatalogSnapshot& catalog, std::span<const std::string_view> topics);
  void forget(std::string_view topic);

 private:
  TextMap<int64_t> hashes_;                     // It holds only topics that exist.
  std::shared_ptr<const BrokersById> brokers_;  // The hashes include the racks of these brokers.
};

}  // namespace pelton::broker::modern
