#include "broker/data/produce/produce_answer.h"

#include <algorithm>
#include <bitset>
#include <span>
#include <string>
#include <tuple>

#include "broker/core/common/answer_limit.h"
#include "broker/core/metadata/leader_hints.h"
#include "broker/core/request/request.h"
#include "broker/data/produce/produce_job.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using proto::ProduceRequest;
using proto::ProduceResponse;
using Topic = ProduceRequest::TopicProduceData;

constexpr int16_t kFirstVersionWithHints = 10;

// Where an entry of the request stands.
struct Entry {
  const Topic* topic;
  ProduceSlot* slot;

  auto key() const { return std::tie(topic->name, topic->topic_id, slot->index); }
  bool same_topic(const Entry& other) const {
    return topic->name == other.topic->name && topic->topic_id == other.topic->topic_id;
  }
};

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
      if (topics[i].name == topics[j].name && topics[i].topic_id == topics[j].topic_id) return true;
    if (may_repeat(topics[i].partition_data)) return true;
  }
  return false;
}

// By topic and partition; those of one partition in request order.
std::span<Entry> sorted_entries(ProduceState& state) {
  auto entries = state.request.arena().array<Entry>(state.slots.size());
  size_t next = 0;
  for (const Topic& topic : state.asked.topic_data)
    for (size_t p = 0; p < topic.partition_data.size(); ++p, ++next)
      entries[next] = {&topic, &state.slots[next]};
  std::ranges::sort(entries, [](const Entry& a, const Entry& b) {
    return a.key() != b.key() ? a.key() < b.key() : a.slot < b.slot;
  });
  return entries;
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

// Topics as they were asked; those without partitions are left out.
std::span<ProduceResponse::TopicProduceResponse> answer_in_order(ProduceState& state, LeaderHints& hints) {
  proto::Arena& arena = state.request.arena();
  auto topics = arena.array<ProduceResponse::TopicProduceResponse>(state.asked.topic_data.size());
  size_t used = 0, next = 0;
  for (const Topic& asked : state.asked.topic_data) {
    if (asked.partition_data.empty()) continue;
    auto answers = arena.array<ProduceResponse::PartitionProduceResponse>(asked.partition_data.size());
    for (auto& answer : answers) fill(state.request, state.slots[next++], hints, answer);
    topics[used].name = asked.name;
    topics[used].topic_id = asked.topic_id;
    topics[used++].partition_responses = answers;
  }
  return topics.first(used);
}

// Each topic once, without the superseded entries.
std::span<ProduceResponse::TopicProduceResponse> answer_sorted(ProduceState& state, LeaderHints& hints) {
  proto::Arena& arena = state.request.arena();
  std::span<Entry> entries = sorted_entries(state);
  auto topics = arena.array<ProduceResponse::TopicProduceResponse>(entries.size());
  auto answers = arena.array<ProduceResponse::PartitionProduceResponse>(entries.size());
  size_t used = 0;
  for (size_t i = 0, first = 0, last = 0; i < entries.size(); ++i) {
    if (!entries[i].slot->superseded) fill(state.request, *entries[i].slot, hints, answers[last++]);
    if (i + 1 < entries.size() && entries[i].same_topic(entries[i + 1])) continue;
    topics[used].name = entries[i].topic->name;
    topics[used].topic_id = entries[i].topic->topic_id;
    topics[used++].partition_responses = answers.subspan(first, last - first);
    first = last;
  }
  return topics.first(used);
}

}  // namespace

void mark_superseded(ProduceState& state) {
  if (!may_repeat(state.asked)) return;
  std::span<Entry> entries = sorted_entries(state);
  for (size_t i = 0; i + 1 < entries.size(); ++i)
    entries[i].slot->superseded = entries[i].key() == entries[i + 1].key();
}

void release_batches(BrokerShard&, Request& request) {
  auto& state = *static_cast<ProduceState*>(request.state);
  release_rebuilt(state);
  if (request.frame_block() != nullptr) {
    for (Topic& topic : state.asked.topic_data) topic.name = request.arena().copy(topic.name);
  }
  request.origin().release_frame(request);
}

void answer_produce(BrokerShard&, Request& request) {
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
  ProduceResponse response;
  LeaderHints hints(*state.home.catalog, request.connection(), state.home.config);
  response.responses = may_repeat(state.asked) ? answer_sorted(state, hints) : answer_in_order(state, hints);
  response.node_endpoints = hints.endpoints<ProduceResponse::NodeEndpoint>(request.arena());
  request.respond(response);
}

}  // namespace pelton::broker
