// OffsetForLeaderEpoch: where a leader epoch ended, so that a client can find out that its log diverged.
// With Pelton's tagged fields, any replica reports on its copy (docs/design/replicas.md#unclean-elections).

#include "proto/messages/offset_for_leader_epoch.h"

#include <algorithm>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/recovery/recovery_shard.h"

namespace pelton::broker::offset_for_leader_epoch_api {
namespace {

using proto::ErrorCode;
using proto::OffsetForLeaderEpochRequest;
using proto::OffsetForLeaderEpochResponse;

struct EpochSlot : FanOut<EpochSlot>::SlotBase {
  Uuid topic_id;
  int32_t index = 0;
  int32_t current_leader_epoch = -1;
  int32_t leader_epoch = -1;
  bool for_follower = false;
  ErrorCode error = ErrorCode::kNone;
  storage::EpochEnd end;
  bool has_damage = false;  // A single node reports only this about its copy.
  CopyReport* copy = nullptr;  // It is set if the request asks for a report.
  CopyState accept = CopyState::kUnknown;
};

struct EpochState {
  EpochState(const Request& request, const OffsetForLeaderEpochRequest& its_asked)
      : asked(its_asked), permission(request, Operation::kDescribe) {
    for (const auto& topic : asked.topics) count += topic.partitions.size();
  }

  const OffsetForLeaderEpochRequest& asked;
  size_t count = 0;
  bool is_broker = false;
  bool describes = false;
  Passes::Position position;
  TopicPermission permission;
  std::span<EpochSlot> slots;
  std::span<CopyReport> copies;
  FanOut<EpochSlot>* fan_out = nullptr;
  std::span<OffsetForLeaderEpochResponse::OffsetForLeaderTopicResult> topics;
};

bool look_up(BrokerShard& here, EpochSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition, slot.current_leader_epoch);
  if (slot.error != ErrorCode::kNone) return true;
  slot.end = partition->log().end_of_epoch(slot.leader_epoch);
  slot.has_damage = !partition->log().damage().empty();
  // A follower waits to reach this offset, but batches that are not written yet may still be dropped.
  if (slot.for_follower && slot.leader_epoch == partition->leader_epoch()) {
    slot.end.end_offset = std::min(slot.end.end_offset, partition->log().written_end().offset);
  }
  return true;
}

bool describe_copy(BrokerShard& here, EpochSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = partition == nullptr ? ErrorCode::kNotLeaderOrFollower
                                    : check_leader_epoch(slot.current_leader_epoch, partition->leader_epoch());
  if (slot.error != ErrorCode::kNone) return true;
  *slot.copy = here.services->recovery->describe(*partition, slot.leader_epoch, slot.accept);
  slot.end = slot.copy->common;
  return true;
}

void encode_copy(const CopyReport& copy, OffsetForLeaderEpochResponse::EpochEndOffset& row) {
  row.copy_state = std::to_underlying(copy.state);
  row.last_epoch = copy.end.epoch;
  row.log_end_offset = copy.end.offset;
  row.high_watermark = copy.high_watermark;
  row.intact = copy.intact;
  row.has_damage = copy.has_damage;
  row.has_offline_directory = copy.has_offline_directory;
}

void respond(BrokerShard&, Request& request) {
  auto& state = *static_cast<EpochState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.count + asked.size());
  passes.make(state.topics, asked.size());
  const auto add_topic = [&](size_t topic) {
    const size_t count = asked[topic].partitions.size();
    state.topics[topic].topic = asked[topic].topic;
    state.topics[topic].partitions = request.arena().array<OffsetForLeaderEpochResponse::EpochEndOffset>(count);
    return count;
  };
  passes.nested(asked.size(), add_topic, [&](size_t topic, size_t index, size_t total) {
    const EpochSlot& slot = state.slots[total];
    auto& row = state.topics[topic].partitions[index];
    row.partition = slot.index;
    row.error_code = proto::wire(slot.error);
    row.leader_epoch = slot.end.leader_epoch;
    row.end_offset = slot.end.end_offset;
    row.has_damage = state.asked.describe_copies && slot.has_damage;
    if (slot.copy != nullptr) encode_copy(*slot.copy, row);
  });
  if (!passes.finish()) return request.continue_later(&respond);
  OffsetForLeaderEpochResponse response;
  response.topics = state.topics;
  request.respond_large(response);
}

void locate(BrokerShard& here, std::string_view topic, EpochSlot& slot) {
  const PartitionInfo* info = here.catalog->find_partition(topic, slot.index);
  if (info == nullptr) {
    slot.error = ErrorCode::kUnknownTopicOrPartition;
    return;
  }
  slot.topic_id = here.catalog->find(topic)->id;
  slot.shard = info->shard;
}

void start(BrokerShard& here, Request& request) {
  auto& state = *static_cast<EpochState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.count + asked.size());
  passes.make(state.slots, state.count);
  passes.make(state.copies, state.describes ? state.count : 0);
  const auto partitions_of = [&](size_t topic) { return asked[topic].partitions.size(); };
  passes.nested(asked.size(), partitions_of, [&](size_t topic, size_t index, size_t total) {
    const auto& partition = asked[topic].partitions[index];
    EpochSlot& slot = state.slots[total];
    slot.index = partition.partition;
    slot.current_leader_epoch = partition.current_leader_epoch;
    slot.leader_epoch = partition.leader_epoch;
    slot.for_follower = state.asked.replica_id.value >= 0;
    if (state.describes) {
      slot.copy = &state.copies[total];
      slot.accept = static_cast<CopyState>(partition.accept_copy);
    }
    if (slot.accept != CopyState::kUnknown &&
        !authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource)) {
      slot.error = ErrorCode::kClusterAuthorizationFailed;
    } else if (state.is_broker || state.permission.allows(asked[topic].topic)) {
      locate(here, asked[topic].topic, slot);
    } else {
      slot.error = ErrorCode::kTopicAuthorizationFailed;
    }
    state.fan_out->add(slot);
  });
  if (!passes.finish()) return request.continue_in_order(&start);
  state.fan_out->start();
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<OffsetForLeaderEpochRequest>();
  if (asked == nullptr) return;
  auto& state = request.make_state<EpochState>(request, *asked);
  request.state = &state;
  state.is_broker = authorize_quietly(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
  state.describes = asked->describe_copies && here.services->recovery != nullptr;
  state.fan_out =
      &request.make_state<FanOut<EpochSlot>>(here, request, state.describes ? &describe_copy : &look_up, &respond);
  start(here, request);
}

}  // namespace pelton::broker::offset_for_leader_epoch_api
