#include "broker/coordinator/streams/configured_topology.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>

namespace pelton::broker::streams_group {
namespace {

using Problem = std::optional<MemberStatus>;
using TopicNames = std::set<std::string_view>;

std::string summary_of(const TopicNames& names) {
  constexpr size_t kShown = 3;
  std::string text = fmt::format("{}", fmt::join(names | std::views::take(kShown), ", "));
  if (names.size() > kShown) text += fmt::format(" and {} additional topics", names.size() - kShown);
  return text;
}

MemberStatus wrong_partitions(std::string detail) {
  return {StatusCode::kIncorrectlyPartitionedTopics, std::move(detail)};
}

// Runs the steps of configure(). Each step relies on the success of the previous ones.
class TopologyConfigurer {
 public:
  TopologyConfigurer(const Topology& topology, const CatalogSnapshot& catalog)
      : topology_(topology), catalog_(catalog) {}

  Problem run(ConfiguredTopology& result) {
    if (!topology_.defect().empty()) return wrong_partitions(topology_.defect());
    if (Problem problem = check_sources()) return problem;
    decided_ = topology_.repartition_counts([this](std::string_view name) { return partitions_of(name); });
    if (Problem problem = copartition()) return problem;
    if (Problem problem = count_tasks()) return problem;
    if (Problem problem = check_internal_topics()) return problem;
    result.task_counts = std::move(task_counts_);
    TopicNames missing;
    for (const auto& [name, topic] : internal_) {
      result.internal_partitions[name] = topic.partitions;
      if (catalog_.find(name) != nullptr) continue;
      missing.insert(name);
      result.missing_topics.push_back(topic);
    }
    if (missing.empty()) return std::nullopt;
    return MemberStatus{StatusCode::kMissingInternalTopics, "Internal topics are missing: " + summary_of(missing)};
  }

 private:
  // The topic is a source topic or a repartition topic.
  int32_t partitions_of(std::string_view name) const {
    const TopicInfo* topic = catalog_.find(name);
    return topic != nullptr ? static_cast<int32_t>(topic->partitions.size()) : decided_.at(name);
  }

  Problem check_sources() const {
    TopicNames missing;
    for (const Subtopology* subtopology : topology_.in_kafka_order()) {
      for (std::string_view name : subtopology->source_topics) {
        if (catalog_.find(name) == nullptr) missing.insert(name);
      }
    }
    if (missing.empty()) return std::nullopt;
    return MemberStatus{StatusCode::kMissingSourceTopics,
                        fmt::format("Source topics {} are missing.", summary_of(missing))};
  }

  Problem copartition() {
    for (const Subtopology* subtopology : topology_.in_kafka_order()) {
      for (const InternalTopic& topic : subtopology->repartition_source_topics) {
        repartition_topics_.insert(topic.name);
        if (topic.partitions == 0) continue;
        fixed_topics_.insert(topic.name);
        fixed_counts_.insert(partitions_of(topic.name));
      }
    }
    for (const Subtopology* subtopology : topology_.in_kafka_order()) {
      for (const auto& group : subtopology->copartition_groups) {
        PartitionCounts sources;
        PartitionCounts repartitioned;
        auto add = [&](std::string_view name) {
          (repartition_topics_.contains(name) ? repartitioned : sources)[name] = partitions_of(name);
        };
        for (int16_t index : group.source_topics) add(subtopology->source_topics[static_cast<size_t>(index)]);
        for (int16_t index : group.repartition_source_topics)
          add(subtopology->repartition_source_topics[static_cast<size_t>(index)].name);
        if (Problem problem = copartition_group(sources, repartitioned)) return problem;
      }
    }
    return std::nullopt;
  }

  // The source topics of a group decide its partition count. Without them, the fixed counts of the whole topology
  // decide, as in Apache Kafka, and otherwise the largest count in the group.
  Problem copartition_group(const PartitionCounts& sources, const PartitionCounts& repartitioned) {
    const PartitionCounts& deciding = sources.empty() ? repartitioned : sources;
    if (deciding.empty()) return std::nullopt;
    const auto [smallest, largest] = std::ranges::minmax(deciding | std::views::values);
    if (sources.empty() ? fixed_counts_.size() > 1 : smallest != largest) return unequal_counts(deciding);
    const int32_t common = sources.empty() && !fixed_counts_.empty() ? *fixed_counts_.begin() : largest;
    for (const auto& [name, partitions] : repartitioned) {
      if (fixed_topics_.contains(name) && partitions != common) {
        return wrong_partitions(
            fmt::format("Number of partitions [{}] of repartition topic [{}] doesn't match number of partitions [{}] "
                        "of the source topic.",
                        partitions, name, common));
      }
      decided_[name] = common;
    }
    return std::nullopt;
  }

  static MemberStatus unequal_counts(const PartitionCounts& counts) {
    constexpr size_t kShown = 20;
    std::vector<std::string> entries;
    for (const auto& [name, partitions] : counts | std::views::take(kShown))
      entries.push_back(fmt::format("{}={}", name, partitions));
    return wrong_partitions(
        fmt::format("Following topics do not have the same number of partitions: [{{{}}}]", fmt::join(entries, ", ")));
  }

  Problem count_tasks() {
    size_t inputs = 0;
    for (const Subtopology* subtopology : topology_.in_kafka_order()) {
      int32_t& tasks = task_counts_[subtopology->subtopology_id];
      for_each_input(*subtopology, [&](std::string_view name) {
        tasks = std::max(tasks, partitions_of(name));
        inputs += static_cast<size_t>(partitions_of(name));
      });
      for (InternalTopic topic : subtopology->repartition_source_topics) {
        if (topic.partitions == 0) topic.partitions = decided_.at(topic.name);
        internal_[topic.name] = topic;
      }
      for (InternalTopic topic : subtopology->state_changelog_topics) {
        topic.partitions = tasks;
        internal_[topic.name] = topic;
      }
    }
    if (inputs <= kMaxTasks) return std::nullopt;
    return wrong_partitions(
        fmt::format("The topology has {} input partitions, but the limit is {}.", inputs, kMaxTasks));
  }

  Problem check_internal_topics() const {
    for (const auto& [name, topic] : internal_) {
      const TopicInfo* existing = catalog_.find(name);
      if (existing == nullptr || std::cmp_equal(existing->partitions.size(), topic.partitions)) continue;
      return wrong_partitions(fmt::format("Existing topic {} has different number of partitions: expected {}, found {}",
                                          name, topic.partitions, existing->partitions.size()));
    }
    return std::nullopt;
  }

  const Topology& topology_;
  const CatalogSnapshot& catalog_;
  PartitionCounts decided_;  // It has every repartition topic.
  TopicNames repartition_topics_;
  TopicNames fixed_topics_;  // These are the repartition topics whose partition count the topology specifies.
  std::set<int32_t> fixed_counts_;
  PartitionCounts task_counts_;
  std::map<std::string_view, InternalTopic> internal_;
};

}  // namespace

std::shared_ptr<const ConfiguredTopology> configure(std::shared_ptr<const Topology> topology,
                                                    const CatalogSnapshot& catalog, int64_t metadata_hash) {
  auto result = std::make_shared<ConfiguredTopology>(std::move(topology), metadata_hash);
  result->problem = TopologyConfigurer(*result->topology, catalog).run(*result);
  return result;
}

}  // namespace pelton::broker::streams_group
