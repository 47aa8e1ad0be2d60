// PartitionWalk visits the partitions of one shard in bounded steps, ordered by topic name and index. It follows the
// catalog snapshot of its start, so it omits partitions that are created later and skips those that are deleted.
#pragma once

#include <cstddef>
#include <memory>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/core/work_budget.h"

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

  // Returns the next partition, or null if the walk has finished or the step must yield. `cost` is that of one visit.
  Partition* next(const BrokerShard& here, WorkStep& work, size_t cost) {
    if (finished()) return nullptr;
    for (; topic_ != catalog_->topics().end(); ++topic_, index_ = 0) {
      const TopicInfo& topic = *topic_->second;
      while (index_ < topic.partitions.size()) {
        const PartitionInfo& info = topic.partitions[index_];
        Partition* partition = info.shard == here.shard.id() ? here.partitions->find(topic.id, info.index) : nullptr;
        if (work.must_yield(partition == nullptr ? 1 : cost)) return nullptr;
        ++index_;
        if (partition != nullptr) return partition;
      }
    }
    catalog_.reset();
    return nullptr;
  }

  // Calls visit(Partition&) for further partitions until the step must yield.
  template <class Visit>
  void step(const BrokerShard& here, WorkStep& work, size_t cost, const Visit& visit) {
    while (Partition* partition = next(here, work, cost)) visit(*partition);
  }

 private:
  std::shared_ptr<const CatalogSnapshot> catalog_;
  TopicsByName::Iterator topic_;
  size_t index_ = 0;
};

}  // namespace pelton::broker
