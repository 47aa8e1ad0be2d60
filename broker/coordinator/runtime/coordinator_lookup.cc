#include "broker/coordinator/runtime/coordinator_lookup.h"

#include "broker/coordinator/runtime/java_string.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker::coordinator {

std::optional<Place> place_of(const CatalogSnapshot& catalog, std::string_view topic, std::string_view key) {
  const TopicInfo* info = catalog.find(topic);
  if (info == nullptr || info->partitions.empty()) return std::nullopt;
  int32_t partition = coordinator_partition_of(key, static_cast<int32_t>(info->partitions.size()));
  ShardId shard = info->partitions[static_cast<size_t>(partition)].shard;
  return Place{.topic_id = info->id, .partition = partition, .shard = shard};
}

void explain_wait(BrokerShard& here, Wait& wait, uint64_t since_ns) {
  const Partition* partition = here.partitions->find(wait.partition.topic_id, wait.partition.index);
  if (partition != nullptr) wait = partition->commit_delay_since(since_ns).value_or(wait);
}

bool route(BrokerShard& here, Request& request, std::string_view topic, std::string_view key, Request::Continue next) {
  auto place = place_of(*here.catalog, topic, key);
  if (!place) return false;
  // A connection is not read until it has migrated, and these two requests wait for other members.
  bool waits = request.api_key() == proto::ApiKey::kJoinGroup || request.api_key() == proto::ApiKey::kSyncGroup;
  if (!waits) request.works_on(place->shard, Request::Work::kCoordinator);
  request.begin_wait({.cause = WaitCause::kCoordinator, .partition = {place->topic_id, place->partition}},
                     &explain_wait);
  if (place->shard == here.shard.id()) {
    next(here, request);
  } else {
    request.hop(place->shard, next);
  }
  return true;
}

void continue_on(Request& request, ShardId to, Request::Continue next) {
  if (to == request.here().shard.id()) return request.continue_later(next);
  request.hop(to, next);
}

}  // namespace pelton::broker::coordinator
