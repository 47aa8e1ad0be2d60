#include "broker/data/produce/produce_answer.h"

#include <algorithm>
#include <bitset>
#include <span>
#include <string>
#include <tuple>

#include "broker/core/common/answer_limit.h"
#include "broker/core/metadata/leader_hints.h"
#include "broker/core/request/leader_endpoints.h"
#include "broker/core/request/request.h"
#include "broker/data/produce/produce_job.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using proto::ProduceRequest;
using proto::ProduceResponse;
using Topic = ProduceRequest::TopicProduceData;

constexpr int16_t kFirstVersionWithHints = 10;

auto key_of(const ProduceEntry& entry) { return std::tie(entry.topic->name, entry.topic->topic_id, entry.slot->index); }

bool is_same_topic(const Topic& left, const Topic& right) {
  return left.name == right.name && left.topic_id == right.topic_id;
}

// The Java producer lists partitions in the order of a hash table.
bool may_repeat(std::span<const ProduceRequest::PartitionProduceData> partitions) {
  auto out_of_order = [](const auto& first, const auto& second) { return second.index <= first.index; };
  if (std::ranges::adjacent_find(partitions, out_of_order) == partitions.end()) return false;
  std::bitset<4096> seen;
  for (const auto& partition : partitions) {
    const size_t bit = static_cast<uint32_t>(partition.index) % seen.size();
    if (seen[bit]) return true;
    seen[bit] = true;
  }
  return false;
}

// Nearly every request has a few different topics, and each partition once. Anything else is looked at closely.
bool may_repeat(const ProduceRequest& asked) {
  constexpr size_t kFewTopics = 16;
  std::span<const Topic> topics = asked.topic_data;
  if (topics.size() > kFewTopics) return true;
  for (size_t i = 0; i < topics.size(); ++i) {
    for (size_t j = 0; j < i; ++j)
      if (is_same_topic(topics[i], topics[j])) return true;
    if (may_repeat(topics[i].partition_data)) return true;
  }
  return false;
}

std::string_view kept(Request& request, const std::string& text) { return request.arena().copy(text); }

void fill_record_errors(Request& request, const RefusedRecords& refused,
                        ProduceResponse::PartitionProduceResponse& answer) {
  constexpr size_t kBytesEach = 200;  // more than any of the texts takes
  if (!answer_has_room(request.arena(), refused.errors.size() * kBytesEach)) return;
  auto errors = request.arena().array<ProduceResponse::BatchIndexAndErrorMessage>(refused.errors.size());
  for (size_t i = 0; i < errors.size(); ++i) {
    errors[i].batch_index = refused.errors[i].index;
    errors[i].batch_index_error_message = kept(request, describe(refused.errors[i], refused.rules));
  }
  answer.record_errors = errors;
}

void fill(Request& request, const ProduceSlot& slot, LeaderHints& hints,
          ProduceResponse::PartitionProduceResponse& answer) {
  answer.index = slot.index;
  answer.error_code = static_cast<int16_t>(slot.error);
  answer.base_offset = -1;
  answer.log_start_offset = slot.log_start_offset;
  // A batch whose commit took too long has its place all the same.
  if (slot.error == ErrorCode::kNone || slot.error == ErrorCode::kRequestTimedOut) {
    answer.base_offset = slot.appended.base_offset;
    answer.log_append_time_ms = slot.appended.log_append_time;
  }
  if (slot.error != ErrorCode::kNone && !slot.message.empty()) answer.error_message = slot.message;
  if (slot.refused != nullptr) fill_record_errors(request, *slot.refused, answer);
  if (slot.error != ErrorCode::kNotLeaderOrFollower || slot.version < kFirstVersionWithHints) return;
  const BrokerShard& here = request.here();
  const TopicInfo* topic = here.config.cluster.has_other_brokers() ? here.catalog->find(slot.topic_id) : nullptr;
  if (topic != nullptr) hints.add(*topic->partition(slot.index), answer.current_leader);
}

void add_topic(ProduceState& state, const Topic& asked) {
  auto& topic = state.response.responses[state.used_topics++];
  topic.name = asked.name;
  topic.topic_id = asked.topic_id;
  topic.partition_responses = state.rows.subspan(state.used_rows, 0);
}

void add_row(ProduceState& state, const ProduceSlot& slot, LeaderHints& hints, Passes& passes) {
  auto& rows = state.response.responses[state.used_topics - 1].partition_responses;
  rows = {rows.data(), rows.size() + 1};
  fill(state.request, slot, hints, state.rows[state.used_rows++]);
  if (slot.refused != nullptr) passes.add_cost(slot.refused->errors.size());
}

// Topics as they were asked; those without partitions are left out.
void answer_in_order(ProduceState& state, LeaderHints& hints, Passes& passes) {
  const auto enter = [&](size_t topic) {
    const Topic& asked = state.asked.topic_data[topic];
    if (!asked.partition_data.empty()) add_topic(state, asked);
    return asked.partition_data.size();
  };
  passes.nested(state.asked.topic_data.size(), enter,
                [&](size_t, size_t, size_t total) { add_row(state, state.slots[total], hints, passes); });
}

// Each topic once, without the superseded entries.
void answer_sorted(ProduceState& state, LeaderHints& hints, Passes& passes) {
  passes.repeat(state.sorted.size(), [&](size_t place) {
    const ProduceEntry& entry = state.sorted[place];
    if (place == 0 || !is_same_topic(*state.sorted[place - 1].topic, *entry.topic)) add_topic(state, *entry.topic);
    if (!entry.slot->superseded) add_row(state, *entry.slot, hints, passes);
  });
}

void build_response(BrokerShard& home, Request& request) {
  auto& state = *static_cast<ProduceState*>(request.state);
  ProduceResponse& response = state.response;
  LeaderHints hints(*home.catalog, request.connection(), home.config);
  Passes passes(request, state.position, state.count + state.asked.topic_data.size());
  passes.make(response.responses, state.asked.topic_data.size());
  passes.make(state.rows, state.count);
  if (state.may_repeat) {
    answer_sorted(state, hints, passes);
  } else {
    answer_in_order(state, hints, passes);
  }
  add_leader_endpoints(hints, request.arena(), response.node_endpoints);
  if (!passes.finish()) return request.continue_later(&build_response);
  response.responses = response.responses.first(state.used_topics);
  if (passes.in_steps()) return request.respond_large(response);
  request.respond(response);
}

}  // namespace

void mark_superseded(ProduceState& state, Passes& passes) {
  passes.once([&] { state.may_repeat = may_repeat(state.asked); });
  if (!state.may_repeat) return;
  const std::span<const Topic> topics = state.asked.topic_data;
  passes.make(state.sorted, state.count);
  passes.nested(
      topics.size(), [&](size_t topic) { return topics[topic].partition_data.size(); },
      [&](size_t topic, size_t, size_t total) { state.sorted[total] = {&topics[topic], &state.slots[total]}; });
  passes.sort(state.sorted, [](const ProduceEntry& left, const ProduceEntry& right) {
    const auto order = key_of(left) <=> key_of(right);
    return order != 0 ? order < 0 : left.slot < right.slot;
  });
  passes.repeat(state.count, [&](size_t place) {
    const ProduceEntry& entry = state.sorted[place];
    entry.slot->superseded = place + 1 < state.count && key_of(entry) == key_of(state.sorted[place + 1]);
  });
}

void release_batches(BrokerShard&, Request& request) {
  auto& state = *static_cast<ProduceState*>(request.state);
  release_rebuilt(state);
  if (request.frame_block() != nullptr) {
    for (Topic& topic : state.asked.topic_data) topic.name = request.arena().copy(topic.name);
  }
  request.origin().release_frame(request);
}

void answer_produce(BrokerShard& home, Request& request) {
  auto& state = *static_cast<ProduceState*>(request.state);
  if (state.asked.acks == -1) --state.home.delayed_produces;
  release_rebuilt(state);
  if (state.asked.acks == 0) {
    // There is no answer to carry an error: the end of the connection makes the client look again.
    for (const ProduceSlot& slot : state.slots)
      if (slot.error != ErrorCode::kNone && !slot.superseded)
        return request.close_connection("a Produce request with acks=0 failed");
    return request.respond_nothing();
  }
  build_response(home, request);
}

}  // namespace pelton::broker
