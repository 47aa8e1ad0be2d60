#include "broker/coordinator/streams/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/streams/arena_copy.h"
#include "proto/wire/wire.h"

namespace pelton::broker::streams_group {
namespace {

using CopartitionGroup = proto::StreamsGroupTopologyValue::CopartitionGroup;

std::vector<uint8_t> encoded_subtopology(Subtopology subtopology) {
  const proto::StreamsGroupTopologyValue value{.subtopologies = {&subtopology, 1}};
  std::vector<uint8_t> bytes(value.size(0));
  proto::WireWriter out(bytes);
  value.encode(out, 0);
  return bytes;
}

// Returns the subtopologies in the iteration order of a java.util.HashMap that has their ids as keys.
std::vector<const Subtopology*> in_java_map_order(std::span<const Subtopology> subtopologies) {
  size_t buckets = 16;
  while (4 * subtopologies.size() > 3 * buckets) buckets *= 2;
  std::multimap<size_t, const Subtopology*> by_bucket;
  for (const Subtopology& subtopology : subtopologies) {
    const auto hash = static_cast<uint32_t>(java_hash(subtopology.subtopology_id));
    by_bucket.emplace((hash ^ (hash >> 16)) % buckets, &subtopology);
  }
  std::vector<const Subtopology*> ordered;
  ordered.reserve(by_bucket.size());
  for (const auto& [bucket, subtopology] : by_bucket) ordered.push_back(subtopology);
  return ordered;
}

bool are_indexes(std::span<const int16_t> indexes, size_t count) {
  return std::ranges::all_of(indexes, [&](int16_t index) { return index >= 0 && std::cmp_less(index, count); });
}

std::string subtopology_defect(const Subtopology& subtopology) {
  const std::string_view id = subtopology.subtopology_id;
  if (subtopology.source_topics.empty() && subtopology.repartition_source_topics.empty())
    return fmt::format("No source topics found for subtopology {:.256}", id);
  for (const InternalTopic& topic : subtopology.repartition_source_topics) {
    if (topic.partitions < 0)
      return fmt::format("Repartition topic {:.256} has a negative partition count.", topic.name);
  }
  for (const CopartitionGroup& group : subtopology.copartition_groups) {
    if (!are_indexes(group.source_topics, subtopology.source_topics.size()) ||
        !are_indexes(group.repartition_source_topics, subtopology.repartition_source_topics.size()))
      return fmt::format("A copartition group of subtopology {:.256} refers to an unknown topic.", id);
  }
  return {};
}

}  // namespace

template <class Message>
void Topology::copy_from(const Message& message) {
  auto copy_group = [&](const auto& group) {
    return CopartitionGroup{copy_numbers(arena_, group.source_topics), copy_numbers(arena_, group.source_topic_regex),
                            copy_numbers(arena_, group.repartition_source_topics)};
  };
  record_.epoch = message.epoch;
  record_.subtopologies = copy_array<Subtopology>(arena_, message.subtopologies, [&](const auto& from) {
    return Subtopology{.subtopology_id = arena_.copy(from.subtopology_id),
                       .source_topics = copy_names(arena_, from.source_topics),
                       .source_topic_regex = copy_names(arena_, from.source_topic_regex),
                       .state_changelog_topics = copy_topics<InternalTopic>(arena_, from.state_changelog_topics),
                       .repartition_sink_topics = copy_names(arena_, from.repartition_sink_topics),
                       .repartition_source_topics = copy_topics<InternalTopic>(arena_, from.repartition_source_topics),
                       .copartition_groups = copy_array<CopartitionGroup>(arena_, from.copartition_groups, copy_group)};
  });
  build_indexes();
  defect_ = find_defect();
}

Topology::Topology(const proto::StreamsGroupHeartbeatRequest::Topology& sent) { copy_from(sent); }

Topology::Topology(const proto::StreamsGroupTopologyValue& stored) { copy_from(stored); }

void Topology::build_indexes() {
  in_kafka_order_ = in_java_map_order(record_.subtopologies);
  for (const Subtopology* subtopology : in_kafka_order_) {
    by_id_[subtopology->subtopology_id] = subtopology;
    for_each_input(*subtopology, [&](std::string_view name) {
      readers_[name] = subtopology;
      required_topics_.push_back(name);
    });
    for (const InternalTopic& topic : subtopology->state_changelog_topics) required_topics_.push_back(topic.name);
  }
  std::ranges::sort(required_topics_);
  required_topics_.erase(std::ranges::unique(required_topics_).begin(), required_topics_.end());
}

std::string Topology::find_defect() const {
  if (epoch() < 0) return "Topology epoch must be non-negative.";
  if (by_id_.size() != in_kafka_order_.size()) return "Subtopology ids must be unique.";
  for (const Subtopology* subtopology : in_kafka_order_) {
    if (std::string defect = subtopology_defect(*subtopology); !defect.empty()) return defect;
  }
  const PartitionCounts counts = repartition_counts([](std::string_view) { return 1; });
  for (const Subtopology* subtopology : in_kafka_order_) {
    for (std::string_view sink : subtopology->repartition_sink_topics) {
      if (!counts.contains(sink))
        return fmt::format("No source topic leads to repartition topic {:.256}. The topology may have a cycle.", sink);
    }
  }
  for (const Subtopology* subtopology : in_kafka_order_) {
    for (const InternalTopic& topic : subtopology->repartition_source_topics) {
      if (!counts.contains(topic.name))
        return fmt::format("No subtopology writes to repartition topic {:.256}.", topic.name);
    }
  }
  return {};
}

bool Topology::same_as(const Topology& other) const {
  return epoch() == other.epoch() && std::ranges::equal(by_id_, other.by_id_, [](const auto& left, const auto& right) {
           return encoded_subtopology(*left.second) == encoded_subtopology(*right.second);
         });
}

// It includes the entries of each topic and subtopology in the ConfiguredTopology and in the index of groups.
size_t Topology::memory_bytes() const {
  return sizeof(Topology) + arena_.reserved() + arena_.used() +
         4 * kNodeBytes * (by_id_.size() + required_topics_.size());
}

const Subtopology* Topology::reader_of(std::string_view topic) const {
  auto found = readers_.find(topic);
  return found == readers_.end() ? nullptr : found->second;
}

// Apache Kafka passes over all subtopologies until nothing changes, and a subtopology decides its sinks in the first
// pass in which one of its inputs is known. This visits each subtopology once, at that pass and position.
PartitionCounts Topology::repartition_counts(const std::function<int32_t(std::string_view)>& source_partitions) const {
  PartitionCounts counts;
  std::multimap<std::string_view, size_t> positions_by_input;
  std::set<std::pair<size_t, size_t>> due;
  std::vector<bool> scheduled(in_kafka_order_.size());
  auto schedule = [&](size_t pass, size_t position) {
    if (!scheduled[position]) due.emplace(pass, position);
    scheduled[position] = true;
  };
  for (size_t position = 0; position < in_kafka_order_.size(); ++position) {
    if (!in_kafka_order_[position]->source_topics.empty()) schedule(0, position);
    for (const InternalTopic& topic : in_kafka_order_[position]->repartition_source_topics) {
      positions_by_input.emplace(topic.name, position);
      if (topic.partitions != 0) counts[topic.name] = topic.partitions;
    }
  }
  for (const auto& [name, position] : positions_by_input) {
    if (counts.contains(name)) schedule(0, position);
  }

  while (!due.empty()) {
    const auto [pass, position] = due.extract(due.begin()).value();
    const Subtopology& subtopology = *in_kafka_order_[position];
    int32_t largest = 0;
    for (std::string_view name : subtopology.source_topics) largest = std::max(largest, source_partitions(name));
    for (const InternalTopic& topic : subtopology.repartition_source_topics) {
      if (auto known = counts.find(topic.name); known != counts.end()) largest = std::max(largest, known->second);
    }
    for (std::string_view sink : subtopology.repartition_sink_topics) {
      if (!counts.try_emplace(sink, largest).second) continue;
      for (auto [reader, end] = positions_by_input.equal_range(sink); reader != end; ++reader)
        schedule(reader->second > position ? pass : pass + 1, reader->second);
    }
  }
  return counts;
}

}  // namespace pelton::broker::streams_group
