// The partitions for which a share group has, or may have, state in the share coordinator. It is a plain value, and the
// content of a ShareGroupStatePartitionMetadata record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "reactor/base/uuid.h"

namespace pelton::broker::share_group {

struct StateTopic {
  std::string name;
  std::vector<int32_t> partitions;  // These are sorted and unique.
};
using StateTopics = std::map<Uuid, StateTopic>;

bool has_partition(const StateTopics& topics, Uuid topic_id, int32_t partition);

struct StatePartitions {
  bool empty() const { return initializing.empty() && initialized.empty() && deleting.empty(); }
  bool has_topic(Uuid topic_id) const;
  void remove_topic(Uuid topic_id);
  // Returns the recorded name of each topic in any of the three sets.
  std::map<Uuid, std::string> topic_names() const;
  size_t memory_bytes() const;

  StateTopics initializing;  // The share coordinator may have received a request to initialize these.
  StateTopics initialized;   // Only these are assigned to members.
  StateTopics deleting;      // These entries have no partitions, because a deletion covers the whole topic.
};

}  // namespace pelton::broker::share_group
