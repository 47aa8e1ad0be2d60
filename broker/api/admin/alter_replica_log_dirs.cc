// AlterReplicaLogDirs: starts or cancels the move of a replica, or chooses the directory of one that does not exist
// yet.

#include "proto/messages/alter_replica_log_dirs.h"

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/metadata/placement.h"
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

void respond(BrokerShard& /*here*/, Request& request) { request.respond(*static_cast<Response*>(request.state)); }

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* body = request.decode<proto::AlterReplicaLogDirsRequest>();
  if (body == nullptr) return;
  const bool allowed = authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource);
  std::map<std::string, const Place*, std::less<>> places;
  for (const Place& place : here.log_dirs.places()) {
    if (place.for_partitions) places.emplace(absolute_directory(place.path), &place);
  }
  size_t topic_count = 0;
  size_t slot_count = 0;
  for (const auto& directory : body->dirs) {
    topic_count += directory.topics.size();
    for (const auto& topic : directory.topics) slot_count += topic.partitions.size();
  }
  if (!answer_has_room(request.arena(), slot_count * sizeof(MoveSlot))) {
    return request.close_connection("too many partitions for one AlterReplicaLogDirs response");
  }
  auto& response = request.make_state<Response>();
  request.state = &response;
  response.results = request.arena().array<Response::AlterReplicaLogDirTopicResult>(topic_count);
  const std::span<MoveSlot> slots = request.make_states<MoveSlot>(slot_count);
  auto next_result = response.results.begin();
  auto next_slot = slots.begin();
  for (const auto& directory : body->dirs) {
    auto found = places.find(directory.path);
    const Place* place = found == places.end() ? nullptr : found->second;
    for (const auto& topic : directory.topics) {
      auto partitions = request.arena().array<Response::AlterReplicaLogDirPartitionResult>(topic.partitions.size());
      *next_result++ = {topic.name, partitions};
      for (size_t i = 0; i < partitions.size(); ++i) {
        const int32_t index = topic.partitions[i];
        const ErrorCode error = allowed ? check(place, topic.name, index) : ErrorCode::kClusterAuthorizationFailed;
        partitions[i] = {index, proto::wire(error)};
        if (error != ErrorCode::kNone) continue;
        const TopicInfo* known = here.catalog->find(topic.name);
        *next_slot++ = {{shard_of(topic.name, index, here.shard.count())},
                        topic.name,
                        known != nullptr ? known->id : Uuid{},
                        index,
                        place->directory.get(),
                        &partitions[i].error_code};
      }
    }
  }
  request.make_state<FanOut<MoveSlot>>(here, request, &run, &respond).start(slots);
}

}  // namespace pelton::broker::alter_replica_log_dirs_api
