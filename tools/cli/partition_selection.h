// The partitions that the options --topic and --partition select. Without --topic, all partitions are selected.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "tools/cli/clients.h"
#include "tools/cli/cluster_format.h"
#include "tools/cli/cluster_state.h"
#include "tools/cli/command.h"

namespace pelton::cli {

class PartitionSelection {
 public:
  explicit PartitionSelection(Arguments& arguments) : index_(arguments.number("--partition", 0, INT32_MAX)) {
    for (const std::string& topic : arguments.texts("--topic")) topics_.insert(topic);
    if (index_ && topics_.size() != 1) arguments.fail("--partition needs exactly one topic");
  }

  [[nodiscard]] bool contains(const client::TopicPartition& id) const {
    return topics_.empty() || (topics_.contains(id.topic) && (!index_ || id.partition == *index_));
  }

  [[nodiscard]] Error check_exists(ClusterState& cluster) const {
    for (const std::string& topic : topics_) {
      if (cluster.find({topic, 0}) == nullptr) return no_such_topic(topic);
      const client::TopicPartition id{topic, static_cast<int32_t>(index_.value_or(0))};
      if (cluster.find(id) != nullptr) continue;
      return {ErrorCode::kUnknownTopicOrPartition, "partition " + partition_label(id) + " does not exist"};
    }
    return {};
  }

 private:
  std::set<std::string> topics_;
  std::optional<int64_t> index_;
};

}  // namespace pelton::cli
