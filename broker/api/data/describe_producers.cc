// DescribeProducers: what partitions know of their producers, for whoever looks for hanging transactions. When that is
// much, what was looked up is dropped, and looked up anew when a large answer may be made.

#include "proto/messages/describe_producers.h"

#include <atomic>
#include <memory>

#include "broker/api/services/handlers.h"
#include "broker/api/services/topic_permission.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/partition_set.h"
#include "storage/log/core/active_producers.h"
#include "storage/producer/producer_map.h"

namespace pelton::broker::describe_producers_api {
namespace {

using proto::DescribeProducersRequest;
using proto::DescribeProducersResponse;
using proto::ErrorCode;

// Shared by the slots of one request on every shard: a partition may be named any number of times. Below 0: there was
// not enough.
using Room = std::atomic<int64_t>;

struct ProducersSlot : FanOut<ProducersSlot>::SlotBase {
  Uuid topic_id;
  int32_t index = 0;
  ErrorCode error = ErrorCode::kNone;
  std::string_view message;
  storage::ProducerMap producers;
  Room* room = nullptr;

  // The owner's shard copies the partition's producers, at about 0.1 us for each chunk of 64.
  size_t cost() const {
    Partition* partition = part->here->partitions->find(topic_id, index);
    const bool has_state = partition != nullptr && !partition->log().unopened() && !partition->log().failed();
    return has_state ? 1 + (partition->log().producers().count() / 512) : 1;
  }
};

struct ProducersState {
  ProducersState(Request& request, const DescribeProducersRequest& its_asked)
      : asked(its_asked),
        permission(request, Operation::kRead),
        answer(request),
        room(static_cast<int64_t>(answer.small_bytes())) {
    for (const auto& topic : asked.topics) count += topic.partition_indexes.size();
  }

  const DescribeProducersRequest& asked;
  size_t count = 0;
  Passes::Position position;
  TopicPermission permission;
  std::span<ProducersSlot> slots;
  FanOut<ProducersSlot>* fan_out = nullptr;
  LargeAnswer answer;
  bool large = false;
  Room room;
  // The response. There is a row for each slot.
  std::span<DescribeProducersResponse::TopicResponse> topics;
  std::span<DescribeProducersResponse::PartitionResponse> rows;
  size_t listed_rows = 0;
};

bool look_up(BrokerShard& here, ProducersSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  if (partition == nullptr) {
    slot.error = ErrorCode::kNotLeaderOrFollower;
    return true;
  }
  if (partition->log().failed()) {
    slot.error = ErrorCode::kKafkaStorageError;
    return true;
  }
  constexpr size_t kBytesEach =
      sizeof(storage::ActiveProducer) + sizeof(DescribeProducersResponse::ProducerState);
  auto bytes = static_cast<int64_t>(partition->log().producers().count() * kBytesEach);
  if (slot.room->fetch_sub(bytes) < bytes) {
    slot.error = ErrorCode::kInvalidRequest;
    slot.message = "the response would be too large";
    return true;
  }
  slot.producers = partition->log().producers().map();
  return true;
}

DescribeProducersResponse::ProducerState describe(const storage::StoredProducer& producer) {
  const storage::ProducerEntry& entry = producer.entry;
  return {.producer_id = proto::ProducerId(producer.id),
          .producer_epoch = entry.epoch,
          .last_sequence = entry.empty() ? proto::kNoSequence : entry.last().last_sequence,
          .last_timestamp = entry.last_timestamp,
          .coordinator_epoch = entry.coordinator_epoch,
          .current_txn_start_offset = entry.transaction_first_offset};
}

void respond(BrokerShard&, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.large ? SIZE_MAX : state.count + asked.size());
  passes.make(state.topics, asked.size());
  passes.make(state.rows, state.count);
  passes.repeat(asked.size(), [&](size_t topic) {
    state.topics[topic].name = asked[topic].name;
    state.topics[topic].partitions = state.rows.subspan(state.listed_rows, asked[topic].partition_indexes.size());
    state.listed_rows += asked[topic].partition_indexes.size();
  });
  const auto add_row = [&](size_t index) {
    const ProducersSlot& slot = state.slots[index];
    auto& row = state.rows[index];
    row.partition_index = slot.index;
    row.error_code = proto::wire(slot.error);
    if (!slot.message.empty()) row.error_message = slot.message;
    row.active_producers = request.reserve_states<DescribeProducersResponse::ProducerState>(slot.producers.size());
    return slot.producers.size();
  };
  passes.nested(state.count, add_row, [&](size_t index, size_t producer, size_t) {
    storage::ProducerMap& producers = state.slots[index].producers;
    const auto listed = state.rows[index].active_producers;
    const bool packed = producer >= producers.node_count();
    std::construct_at(&listed[producer], describe(packed ? producers.packed().take_any() : producers[producer]));
    // The copy would otherwise keep outdated chunks until the client has read the response.
    if (producer + 1 == listed.size()) producers = {};
  });
  if (!passes.finish()) return request.continue_later(&respond);
  DescribeProducersResponse response;
  response.topics = state.topics;
  request.respond_large(response);
}

void look_up_all(BrokerShard& here, Request& request);

void look_up_large(BrokerShard& here, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  state.room = static_cast<int64_t>(state.answer.scale() * kMaxEncodedBytes);
  look_up_all(here, request);
}

void stand_in_line(BrokerShard&, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  Passes passes(request, state.position, state.count);
  passes.each(state.slots, [](ProducersSlot& slot) {
    if (slot.shard == kNoShard) return;
    slot.next = nullptr;
    slot.error = ErrorCode::kNone;
    slot.message = {};
    slot.producers = {};
  });
  if (!passes.finish()) return request.continue_later(&stand_in_line);
  state.large = true;
  state.answer.begin(&look_up_large);
}

void looked_up(BrokerShard& here, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  if (state.room < 0 && !state.large) return stand_in_line(here, request);
  if (state.room < 0) log_limit(Limit::kResponseSize, "DescribeProducers");
  respond(here, request);
}

void refuse(ProducersSlot& slot, ErrorCode error, std::string_view message = {}) {
  slot.error = error;
  slot.message = message;
}

void locate(BrokerShard& here, TopicPermission& permission, std::string_view topic, ProducersSlot& slot) {
  if (!check_topic_name(topic).empty()) {
    return refuse(slot, ErrorCode::kInvalidTopicException, "the topic name is invalid");
  }
  if (!permission.allows(topic)) {
    return refuse(slot, ErrorCode::kTopicAuthorizationFailed, "not authorized to read the topic");
  }
  const TopicInfo* info = here.catalog->find(topic);
  if (info == nullptr) {
    return refuse(slot, ErrorCode::kUnknownTopicOrPartition, "the topic does not exist");
  }
  const PartitionInfo* partition = here.catalog->find_partition(topic, slot.index);
  if (partition == nullptr) return refuse(slot, ErrorCode::kUnknownTopicOrPartition);
  slot.topic_id = info->id;
  slot.shard = partition->shard;
}

void look_up_all(BrokerShard& here, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  Passes passes(request, state.position, state.count);
  passes.once([&] { state.fan_out = &request.make_state<FanOut<ProducersSlot>>(here, request, &look_up, &looked_up); });
  passes.each(state.slots, [&](ProducersSlot& slot) { state.fan_out->add(slot); });
  if (!passes.finish()) return request.continue_later(&look_up_all);
  state.fan_out->start();
}

// The LargeAnswer holds back the connection's later requests.
void locate_all(BrokerShard& here, Request& request) {
  auto& state = *static_cast<ProducersState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.count + asked.size());
  passes.make(state.slots, state.count);
  const auto partitions_of = [&](size_t topic) { return asked[topic].partition_indexes.size(); };
  passes.nested(asked.size(), partitions_of, [&](size_t topic, size_t index, size_t total) {
    ProducersSlot& slot = state.slots[total];
    slot.index = asked[topic].partition_indexes[index];
    slot.room = &state.room;
    locate(here, state.permission, asked[topic].name, slot);
  });
  if (!passes.finish()) return request.continue_later(&locate_all);
  look_up_all(here, request);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DescribeProducersRequest>();
  if (asked == nullptr) return;
  request.state = &request.make_state<ProducersState>(request, *asked);
  locate_all(here, request);
}

}  // namespace pelton::broker::describe_producers_api
