// Finds the partitions that differ between two catalogs.
#pragma once

#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

// Calls visit(topic, partition) for each partition of `after` that is new or whose state or configuration has changed.
// `before` may be null. An unchanged partition of a changed topic costs one comparison, and other topics cost nothing.
template <class Visit>
void for_each_changed_partition(const CatalogSnapshot* before, const CatalogSnapshot& after, Visit visit) {
  if (before == &after) return;
  for (const TopicInfo* topic : after.changes_since(before).changed) {
    const TopicInfo* old = before != nullptr ? before->find(topic->id) : nullptr;
    bool same_config =
        old != nullptr && old->config == topic->config && before->broker_config() == after.broker_config();
    for (const PartitionInfo& partition : topic->partitions) {
      const PartitionInfo* earlier = same_config ? old->partition(partition.index) : nullptr;
      if (earlier == nullptr || earlier->partition_epoch != partition.partition_epoch) visit(*topic, partition);
    }
  }
}

}  // namespace pelton::broker
