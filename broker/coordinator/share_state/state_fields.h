// Converts between ShareState and the generated structs that carry parts of it: the partitions of the coordinator's
// requests and responses, and the values of its records. They all use the same field names. The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "broker/core/shard/share_state_channel.h"
#include "proto/wire/arena.h"

namespace pelton::broker::share_state {

// It is the type of the elements of a std::span member.
template <class Span>
using ElementOf = typename Span::element_type;

// The fields that the struct lacks keep their defaults.
template <class Fields>
share::ShareState read_fields(const Fields& fields) {
  share::ShareState state;
  if constexpr (requires { fields.state_epoch; }) state.state_epoch = fields.state_epoch;
  if constexpr (requires { fields.leader_epoch; }) state.leader_epoch = fields.leader_epoch;
  if constexpr (requires { fields.start_offset; }) state.start_offset = fields.start_offset;
  if constexpr (requires { fields.delivery_complete_count; }) {
    state.delivery_complete_count = fields.delivery_complete_count;
  }
  if constexpr (requires { fields.state_batches; }) {
    state.batches.reserve(fields.state_batches.size());
    for (const auto& batch : fields.state_batches) {
      state.batches.push_back({batch.first_offset, batch.last_offset,
                               static_cast<share::DeliveryState>(batch.delivery_state), batch.delivery_count});
    }
  }
  return state;
}

// The arena must have room for the batches.
template <class Fields>
void write_fields(const share::ShareState& state, proto::Arena& arena, Fields& fields) {
  if constexpr (requires { fields.state_epoch; }) fields.state_epoch = state.state_epoch;
  if constexpr (requires { fields.leader_epoch; }) fields.leader_epoch = state.leader_epoch;
  if constexpr (requires { fields.start_offset; }) fields.start_offset = state.start_offset;
  if constexpr (requires { fields.delivery_complete_count; }) {
    fields.delivery_complete_count = state.delivery_complete_count;
  }
  if constexpr (requires { fields.state_batches; }) {
    fields.state_batches = arena.array<ElementOf<decltype(fields.state_batches)>>(state.batches.size());
    for (size_t i = 0; i < state.batches.size(); ++i) {
      const share::StateBatch& batch = state.batches[i];
      fields.state_batches[i] = {batch.first_offset, batch.last_offset, static_cast<int8_t>(batch.state),
                                 batch.delivery_count};
    }
  }
}

// Builds the topics of a request or response from a map whose keys are pairs of a topic id and a partition index.
// fill(row, mapped value) sets the other fields of each partition.
template <class Topic, class Map, class Fill>
std::span<Topic> group_by_topic(const Map& partitions, proto::Arena& arena, const Fill& fill) {
  auto topics = arena.array<Topic>(partitions.size());
  auto rows = arena.array<ElementOf<decltype(Topic::partitions)>>(partitions.size());
  size_t topic_count = 0;
  size_t first = 0;
  size_t end = 0;
  for (const auto& [key, value] : partitions) {
    if (topic_count == 0 || topics[topic_count - 1].topic_id != key.first) {
      ++topic_count;
      first = end;
    }
    rows[end].partition = key.second;
    fill(rows[end++], value);
    topics[topic_count - 1] = {key.first, rows.subspan(first, end - first)};
  }
  return topics.first(topic_count);
}

}  // namespace pelton::broker::share_state
