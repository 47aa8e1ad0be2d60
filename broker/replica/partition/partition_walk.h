// PartitionWalk visits the partitions of one shard in bounded steps, ordered by topic name and index. It follows the
// catalog snapshot of its start, so it omits partitions that are created later and skips those that are deleted.
#pragma once

#include <cstddef>
#include <memory>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {

class PartitionWalk {
 public:
  void start(const BrokerShard& here) {
    catalog_ = here.catalog;
    topic_ = catalog_->topics().begin();
    index_ = 0;
  }
  // A walk that has not been started counts as finished.
  [[nodiscard]] bool finished() const { return catalog_ == nullptr; }

  // Calls visit(Partition&) for at most `limit` further partitions.
  template <class Visit>
  void step(const BrokerShard& here, size_t limit, const Visit& visit) {
    if (finished()) return;
    // Skipping a partition of another shard costs a fraction of a visit.
    constexpr size_t kVisitCost = 8;
    for (size_t budget = limit * kVisitCost; topic_ != catalog_->topics().end(); ++topic_, index_ = 0) {
      const TopicInfo& topic = *topic_->second;
      for (; index_ < topic.partitions.size(); ++index_) {
        if (budget < kVisitCost) return;
        const PartitionInfo& info = topic.partitions[index_];
        Partition* partition = info.shard == here.shard.id() ? here.partitions->find(topic.id, info.index) : nullptr;
        budget -= partition == nullptr ? 1 : kVisitCost;
        if (partition != nullptr) visit(*partition);
      }
    }
    catalog_.reset();
  }

 private:
  std::shared_ptr<const CatalogSnapshot> catalog_;
  TopicsByName::Iterator topic_;
  size_t index_ = 0;
};

}  // namespace pelton::broker
