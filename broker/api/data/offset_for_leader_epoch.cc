// OffsetForLeaderEpoch: where a leader epoch ended, so that a client can find out that its log diverged.
// With Pelton's tagged fields, any replica reports on its copy (docs/design/replicas.md#unclean-elections).

#include "proto/messages/offset_for_leader_epoch.h"

#include <algorithm>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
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
  const OffsetForLeaderEpochRequest* asked;
  std::span<EpochSlot> slots;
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
  auto& epochs = *static_cast<EpochState*>(request.state);
  auto topics = request.arena().array<OffsetForLeaderEpochResponse::OffsetForLeaderTopicResult>(
      epochs.asked->topics.size());
  size_t next = 0;
  for (size_t i = 0; i < topics.size(); ++i) {
    const auto& asked = epochs.asked->topics[i];
    topics[i].topic = asked.topic;
    topics[i].partitions = request.arena().array<OffsetForLeaderEpochResponse::EpochEndOffset>(
        asked.partitions.size());
    for (auto& answer : topics[i].partitions) {
      const EpochSlot& slot = epochs.slots[next++];
      answer.partition = slot.index;
      answer.error_code = static_cast<int16_t>(slot.error);
      answer.leader_epoch = slot.end.leader_epoch;
      answer.end_offset = slot.end.end_offset;
      answer.has_damage = epochs.asked->describe_copies && slot.has_damage;
      if (slot.copy != nullptr) encode_copy(*slot.copy, answer);
    }
  }
  OffsetForLeaderEpochResponse response;
  response.topics = topics;
  request.respond(response);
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

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<OffsetForLeaderEpochRequest>();
  if (asked == nullptr) return;
  size_t count = 0;
  for (const auto& topic : asked->topics) count += topic.partitions.size();
  auto slots = request.make_states<EpochSlot>(count);
  request.state = &request.make_state<EpochState>(EpochState{asked, slots});
  bool is_broker = authorize_quietly(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
  TopicPermission permission(request, Operation::kDescribe);
  const bool describes = asked->describe_copies && here.services->recovery != nullptr;
  const auto copies = request.make_states<CopyReport>(describes ? count : 0);
  size_t next = 0;
  for (const auto& topic : asked->topics) {
    for (const auto& partition : topic.partitions) {
      EpochSlot& slot = slots[next++];
      slot.index = partition.partition;
      slot.current_leader_epoch = partition.current_leader_epoch;
      slot.leader_epoch = partition.leader_epoch;
      slot.for_follower = asked->replica_id.value >= 0;
      if (describes) {
        slot.copy = &copies[next - 1];
        slot.accept = static_cast<CopyState>(partition.accept_copy);
      }
      if (slot.accept != CopyState::kUnknown &&
          !authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource)) {
        slot.error = ErrorCode::kClusterAuthorizationFailed;
      } else if (is_broker || permission.allows(topic.topic)) {
        locate(here, topic.topic, slot);
      } else {
        slot.error = ErrorCode::kTopicAuthorizationFailed;
      }
    }
  }
  request.make_state<FanOut<EpochSlot>>(here, request, describes ? &describe_copy : &look_up, &respond).start(slots);
}

}  // namespace pelton::broker::offset_for_leader_epoch_api
