// AlterReplicaLogDirs: starts or cancels the move of a replica, or chooses the directory of one that does not exist
// yet.

#include "proto/messages/alter_replica_log_dirs.h"

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/metadata/placement.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/directories/log_mover.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::alter_replica_log_dirs_api {
namespace {

using proto::ErrorCode;
using Place = storage::LogDirs::Place;
using Response = proto::AlterReplicaLogDirsResponse;

struct MoveSlot : FanOut<MoveSlot>::SlotBase {
  std::string_view topic;
  Uuid topic_id;  // It is zero for an unknown topic.
  int32_t index = 0;
  storage::LogDir* target = nullptr;
  int16_t* error_code = nullptr;
};

// `place` is null if the path is not in log.dirs.
ErrorCode check(const Place* place, std::string_view topic, int32_t index) {
  constexpr size_t kMaxNameBytes = 255;
  if (topic.size() > kMaxNameBytes || !storage::LogMove::has_future_name({std::string(topic), index})) {
    return ErrorCode::kInvalidTopicException;
  }
  if (place == nullptr) return ErrorCode::kLogDirNotFound;
  return place->online() ? ErrorCode::kNone : ErrorCode::kKafkaStorageError;
}

ErrorCode start_move(BrokerShard& here, const MoveSlot& slot) {
  const PartitionInfo* info = here.catalog->find_partition(slot.topic, slot.index);
  Partition* partition =
      info != nullptr ? here.partitions->find(here.catalog->find(slot.topic)->id, slot.index) : nullptr;
  const bool stays = partition != nullptr && partition->log().home() == slot.target;
  if (!stays && here.config.cordons.has(slot.target->path())) return ErrorCode::kInvalidReplicaAssignment;
  if (partition == nullptr || here.stopping) {
    here.partitions->directory_choice().prefer({std::string(slot.topic), slot.index}, *slot.target);
    return ErrorCode::kReplicaNotAvailable;
  }
  if (partition->log().failed()) return ErrorCode::kKafkaStorageError;
  // A single node may have taken over metadata of a version that has no directories.
  if (!stays && here.config.cluster.owns_metadata_log() && info->directory.is_zero())
    return ErrorCode::kUnsupportedVersion;
  here.services->directories.mover().move(*partition, *slot.target);
  return ErrorCode::kNone;
}

bool run(BrokerShard& here, MoveSlot& slot) {
  *slot.error_code = proto::wire(start_move(here, slot));
  return true;
}

struct MoveState {
  struct Topic {
    const proto::AlterReplicaLogDirsRequest::AlterReplicaLogDirTopic* asked;
    const Place* place;  // It is null if the path is not in log.dirs.
  };

  bool allowed = false;
  std::vector<Topic> topics;
  size_t slot_count = 0;
  std::span<MoveSlot> slots;
  Response response;
  FanOut<MoveSlot>* fan_out = nullptr;
  Passes::Position position;
};

void respond(BrokerShard& /*here*/, Request& request) {
  request.respond_large(static_cast<MoveState*>(request.state)->response);
}

void prepare(BrokerShard& here, Request& request) {
  auto& state = *static_cast<MoveState*>(request.state);
  const auto add_result = [&](size_t topic) {
    const auto& asked = *state.topics[topic].asked;
    const size_t count = asked.partitions.size();
    state.response.results[topic] = {asked.name,
                                     request.arena().array<Response::AlterReplicaLogDirPartitionResult>(count)};
    return count;
  };
  const auto add_slot = [&](size_t topic, size_t partition, size_t slot) {
    const auto& [asked, place] = state.topics[topic];
    const int32_t index = asked->partitions[partition];
    const ErrorCode error = state.allowed ? check(place, asked->name, index) : ErrorCode::kClusterAuthorizationFailed;
    auto& result = state.response.results[topic].partitions[partition];
    result = {index, proto::wire(error)};
    if (error != ErrorCode::kNone) return;
    const TopicInfo* known = here.catalog->find(asked->name);
    state.slots[slot] = {{shard_of(asked->name, index, here.shard.count())},
                         asked->name,
                         known != nullptr ? known->id : Uuid{},
                         index,
                         place->directory.get(),
                         &result.error_code};
    state.fan_out->add(state.slots[slot]);
  };
  Passes passes(request, state.position, state.slot_count + state.topics.size());
  passes.make(state.slots, state.slot_count);
  passes.nested(state.topics.size(), add_result, add_slot);
  if (!passes.finish()) return request.continue_in_order(&prepare);
  state.fan_out->start();
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* body = request.decode<proto::AlterReplicaLogDirsRequest>();
  if (body == nullptr) return;
  auto& state = request.make_state<MoveState>();
  request.state = &state;
  state.allowed = authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource);
  std::map<std::string, const Place*, std::less<>> places;
  for (const Place& place : here.log_dirs.places()) {
    if (place.for_partitions) places.emplace(absolute_directory(place.path), &place);
  }
  for (const auto& directory : body->dirs) {
    auto found = places.find(directory.path);
    for (const auto& topic : directory.topics) {
      state.topics.push_back({&topic, found == places.end() ? nullptr : found->second});
      state.slot_count += topic.partitions.size();
    }
  }
  if (!answer_has_room(request.arena(), state.slot_count * sizeof(MoveSlot))) {
    return request.close_connection("too many partitions for one AlterReplicaLogDirs response");
  }
  state.response.results = request.arena().array<Response::AlterReplicaLogDirTopicResult>(state.topics.size());
  state.fan_out = &request.make_state<FanOut<MoveSlot>>(here, request, &run, &respond);
  prepare(here, request);
}

}  // namespace pelton::broker::alter_replica_log_dirs_api
