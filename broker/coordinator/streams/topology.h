// The topology of a Kafka Streams application: its subtopologies, and the topics that they read and write.
//
// A topology is immutable and owns its texts, so a group shares it with worker threads and with responses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proto/messages/streams_group_heartbeat.h"
#include "proto/messages/streams_group_records.h"
#include "proto/wire/arena.h"

namespace pelton::broker::streams_group {

// These bound the time that the shard takes for one topology, and the size of a group's assignments.
inline constexpr size_t kMaxTopologyBytes = size_t{1} << 20;
inline constexpr size_t kMaxSubtopologyIdBytes = 255;
// It limits the input partitions of all subtopologies together. A task has at least one input partition.
inline constexpr size_t kMaxTasks = 100'000;

using Subtopology = proto::StreamsGroupTopologyValue::Subtopology;
using InternalTopic = proto::StreamsGroupTopologyValue::TopicInfo;
using PartitionCounts = std::map<std::string_view, int32_t>;

// Calls visit(std::string_view) for the topics that a subtopology of any message reads.
template <class AnySubtopology, class Visit>
void for_each_input(const AnySubtopology& subtopology, Visit visit) {
  for (std::string_view name : subtopology.source_topics) visit(name);
  for (const auto& topic : subtopology.repartition_source_topics) visit(topic.name);
}

// Also visits the topics that the subtopology writes.
template <class AnySubtopology, class Visit>
void for_each_topic(const AnySubtopology& subtopology, Visit visit) {
  for_each_input(subtopology, visit);
  for (std::string_view name : subtopology.repartition_sink_topics) visit(name);
  for (const auto& topic : subtopology.state_changelog_topics) visit(topic.name);
}

class Topology {
 public:
  explicit Topology(const proto::StreamsGroupHeartbeatRequest::Topology& sent);
  explicit Topology(const proto::StreamsGroupTopologyValue& stored);

  int32_t epoch() const { return record_.epoch; }
  const proto::StreamsGroupTopologyValue& record() const { return record_; }
  // Returns the reason why no set of topics could satisfy the topology, or an empty text.
  const std::string& defect() const { return defect_; }
  // The order of the subtopologies does not matter.
  bool same_as(const Topology& other) const;
  size_t memory_bytes() const;

  const std::map<std::string_view, const Subtopology*>& by_id() const { return by_id_; }
  // Partition counts can depend on the order in which subtopologies are visited. This is Apache Kafka's order, so that
  // each broker accepts the internal topics that the other has created.
  std::span<const Subtopology* const> in_kafka_order() const { return in_kafka_order_; }
  // Returns the sorted names of the source, repartition and changelog topics.
  std::span<const std::string_view> required_topics() const { return required_topics_; }
  // Returns the subtopology that reads the topic, or null.
  const Subtopology* reader_of(std::string_view topic) const;

  // A repartition topic has the count that the topology specifies, or else the largest count among the inputs of the
  // subtopology that writes it. The result lacks the topics that no source topic leads to.
  PartitionCounts repartition_counts(const std::function<int32_t(std::string_view)>& source_partitions) const;

 private:
  template <class Message>
  void copy_from(const Message& message);
  void build_indexes();
  std::string find_defect() const;

  proto::Arena arena_{SIZE_MAX};
  proto::StreamsGroupTopologyValue record_;
  std::map<std::string_view, const Subtopology*> by_id_;
  std::vector<const Subtopology*> in_kafka_order_;
  std::vector<std::string_view> required_topics_;
  std::map<std::string_view, const Subtopology*> readers_;
  std::string defect_;
};

}  // namespace pelton::broker::streams_group
