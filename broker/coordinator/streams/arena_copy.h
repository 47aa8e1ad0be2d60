// Copies the arrays of streams group messages into an arena, converting between the types of different schemas.
#pragma once

#include <algorithm>
#include <ranges>
#include <span>
#include <string_view>

#include "broker/coordinator/streams/tasks.h"
#include "proto/wire/arena.h"

namespace pelton::broker::streams_group {

template <class To, class Range, class Convert>
std::span<To> copy_array(proto::Arena& arena, const Range& items, Convert convert) {
  std::span<To> copies = arena.array<To>(std::ranges::size(items));
  std::ranges::transform(items, copies.begin(), convert);
  return copies;
}

template <class Range, class Number = std::ranges::range_value_t<Range>>
std::span<Number> copy_numbers(proto::Arena& arena, const Range& numbers) {
  return copy_array<Number>(arena, numbers, [](Number number) { return number; });
}

inline std::span<std::string_view> copy_names(proto::Arena& arena, std::span<const std::string_view> names) {
  return copy_array<std::string_view>(arena, names, [&](std::string_view name) { return arena.copy(name); });
}

// The items are pairs of a key and a value.
template <class To, class Range>
std::span<To> copy_properties(proto::Arena& arena, const Range& properties) {
  return copy_array<To>(arena, properties, [&](const auto& property) {
    const auto& [key, value] = property;
    return To{arena.copy(std::string_view(key)), arena.copy(std::string_view(value))};
  });
}

// The items describe internal topics.
template <class To, class Range>
std::span<To> copy_topics(proto::Arena& arena, const Range& topics) {
  using Config = decltype(To::topic_configs)::value_type;
  return copy_array<To>(arena, topics, [&](const auto& topic) {
    return To{arena.copy(topic.name), topic.partitions, topic.replication_factor,
              copy_properties<Config>(arena, topic.topic_configs)};
  });
}

template <class TaskIds>
std::span<TaskIds> copy_task_ids(proto::Arena& arena, const TaskSet& tasks) {
  return copy_array<TaskIds>(arena, tasks.entries(), [&](const TaskSet::Entry& entry) {
    return TaskIds{arena.copy(std::string_view(entry.subtopology)), copy_numbers(arena, entry.partitions)};
  });
}

}  // namespace pelton::broker::streams_group
