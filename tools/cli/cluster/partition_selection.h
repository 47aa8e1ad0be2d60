// The partitions that the options --topic and --partition select. Without --topic, all partitions are selected.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/cli/base/command.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/topic_selection.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

class PartitionSelection {
 public:
  explicit PartitionSelection(Arguments& arguments) {
    std::vector<SelectedTopic> topics = read_selected_topics(arguments);
    const auto index = arguments.number("--partition", 0, INT32_MAX);
    if (index && (topics.size() != 1 || !topics[0].partitions.empty())) {
      arguments.fail("--partition needs exactly one topic, without a list of partitions");
    }
    for (auto& [name, numbers] : topics) {
      if (numbers.empty()) numbers.push_back(static_cast<int32_t>(index.value_or(kWholeTopic)));
      for (int32_t number : numbers) selected_.insert({name, number});
    }
  }

  [[nodiscard]] bool contains(const client::TopicPartition& id) const {
    return selected_.empty() || selected_.contains(id) || selected_.contains({id.topic, kWholeTopic});
  }

  [[nodiscard]] Error check_exists(ClusterState& cluster) const {
    for (const client::TopicPartition& id : selected_) {
      if (cluster.find({id.topic, 0}) == nullptr) return no_such_selected_topic(id.topic);
      if (id.partition == kWholeTopic || cluster.find(id) != nullptr) continue;
      return {ErrorCode::kUnknownTopicOrPartition, "partition " + partition_label(id) + " does not exist"};
    }
    return {};
  }

 private:
  static constexpr int32_t kWholeTopic = -1;
  std::set<client::TopicPartition> selected_;
};

}  // namespace pelton::cli
