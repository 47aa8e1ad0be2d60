// AlterReplicaLogDirs: confirms a partition that is already in the requested directory, and refuses to move one.
// Tools infer the broker's release from its APIs, and take a broker without this one for Apache Kafka 0.11.

#include "proto/messages/alter_replica_log_dirs.h"

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth/authorize.h"
#include "broker/config/log_dir_paths.h"
#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"

namespace pelton::broker::alter_replica_log_dirs_api {
namespace {

using proto::ErrorCode;
using Place = storage::LogDirs::Place;
using Response = proto::AlterReplicaLogDirsResponse;

// `place` is null if the path is not in log.dirs.
ErrorCode check(const BrokerShard& here, const Place* place, std::string_view topic, int32_t index) {
  if (place == nullptr) return ErrorCode::kLogDirNotFound;
  if (!place->online()) return ErrorCode::kKafkaStorageError;
  const PartitionInfo* partition = here.catalog->find_partition(topic, index);
  if (partition == nullptr) return ErrorCode::kReplicaNotAvailable;
  bool is_there = !here.log_dirs.several() || partition->directory == place->directory->directory_id();
  return is_there ? ErrorCode::kNone : ErrorCode::kUnsupportedVersion;
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* body = request.decode<proto::AlterReplicaLogDirsRequest>();
  if (body == nullptr) return;
  const bool allowed = authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource);
  std::map<std::string, const Place*, std::less<>> places;
  for (const Place& place : here.log_dirs.places()) {
    if (place.for_partitions) places.emplace(absolute_directory(place.path), &place);
  }
  std::vector<Response::AlterReplicaLogDirTopicResult> results;
  for (const auto& directory : body->dirs) {
    auto found = places.find(directory.path);
    const Place* place = found == places.end() ? nullptr : found->second;
    for (const auto& topic : directory.topics) {
      auto partitions = request.arena().array<Response::AlterReplicaLogDirPartitionResult>(topic.partitions.size());
      for (size_t i = 0; i < partitions.size(); ++i) {
        int32_t index = topic.partitions[i];
        ErrorCode error = allowed ? check(here, place, topic.name, index) : ErrorCode::kClusterAuthorizationFailed;
        partitions[i] = {index, proto::wire(error)};
      }
      results.push_back({topic.name, partitions});
    }
  }
  request.respond(Response{.results = results});
}

}  // namespace pelton::broker::alter_replica_log_dirs_api
