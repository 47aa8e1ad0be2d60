// OffsetForLeaderEpoch: where a leader epoch ended, so that a client can find out that its log diverged.
// With Pelton's tagged fields, any replica reports on its copy (docs/design/replicas.md#unclean-elections), and an
// operator accepts a loss or moves a leadership (docs/design/healing.md).

#include "proto/messages/offset_for_leader_epoch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/handover.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/recovery/recovery_shard.h"
#include "storage/log/core/log_findings.h"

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
  // These are set only if the request asks for reports, also on a single node.
  bool reports = false;
  bool hands_over = false;
  bool has_damage = false;
  bool can_accept_loss = false;
  std::optional<storage::OffsetRange> loss;
  std::optional<Lack> lack;
  CopyReport* copy = nullptr;  // It is set for such a request in a cluster.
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

// Carries out the operator's commands, and reports what the replica lacks.
void serve_operator(BrokerShard& here, Partition& partition, EpochSlot& slot) {
  if (slot.loss) partition.accept_loss(*slot.loss);
  if (slot.hands_over) slot.error = request_handover(here, partition);
  slot.has_damage = !partition.log().findings().damage().empty();
  slot.lack = lack_of(partition);
  if (partition.remote_hole() != nullptr) slot.can_accept_loss = true;
}

bool look_up(BrokerShard& here, EpochSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition, slot.current_leader_epoch);
  if (slot.error != ErrorCode::kNone) return true;
  slot.end = partition->log().end_of_epoch(slot.leader_epoch);
  if (slot.reports) serve_operator(here, *partition, slot);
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
  serve_operator(here, *partition, slot);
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
    row.has_damage = slot.has_damage;
    row.can_accept_loss = slot.can_accept_loss;
    if (slot.lack) {
      row.lack_begin = slot.lack->span.begin;
      row.lack_end = slot.lack->span.end;
      row.lack_offsets = slot.lack->offsets;
    }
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
    slot.reports = state.asked.describe_copies;
    slot.can_accept_loss = state.describes;
    slot.hands_over = slot.reports && partition.hand_over;
    if (slot.reports && partition.accept_loss) slot.loss = {partition.loss_begin, partition.loss_end};
    const bool alters = slot.accept != CopyState::kUnknown || slot.loss || slot.hands_over;
    if (alters && !authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource)) {
      slot.error = ErrorCode::kClusterAuthorizationFailed;
    } else if (slot.loss && (slot.loss->begin < 0 || slot.loss->end <= slot.loss->begin)) {
      slot.error = ErrorCode::kInvalidRequest;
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
