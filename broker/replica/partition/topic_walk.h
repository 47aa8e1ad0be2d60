// TopicWalk visits, in steps, the partitions that a list of topics places on one shard. Unlike PartitionWalk, it also
// visits those that the shard does not hold. The caller keeps the catalog of the topics alive.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "reactor/core/shard.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class TopicWalk {
 public:
  TopicWalk() = default;
  explicit TopicWalk(std::vector<const TopicInfo*> topics) : topics_(std::move(topics)) {}

  [[nodiscard]] bool finished() const { return topic_ == topics_.size(); }

  // Calls visit(topic, partition) until the step must yield, and returns whether the walk has finished. A visit that
  // does more than a lookup adds its own cost to the step.
  template <class Visit>
  bool step(ShardId shard, WorkStep& work, const Visit& visit) {
    for (; !finished(); ++topic_, index_ = 0) {
      const TopicInfo& topic = *topics_[topic_];
      for (; index_ < topic.partitions.size(); ++index_) {
        if (work.must_yield()) return false;
        if (topic.partitions[index_].shard == shard) visit(topic, topic.partitions[index_]);
      }
    }
    return true;
  }

 private:
  std::vector<const TopicInfo*> topics_;
  size_t topic_ = 0;
  size_t index_ = 0;
};

}  // namespace pelton::broker
