#include "client/net/topic_update.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "client/config/errors.h"
#include "proto/messages/error_code.h"

namespace pelton::client::detail {
namespace {

using PartitionUpdate = proto::MetadataResponse::MetadataResponsePartition;

// Returns whether the partitions are numbered 0 to N-1, in any order. Their count is bounded by the decoder's arena.
bool are_numbered_densely(std::span<const PartitionUpdate> partitions) {
  std::vector<bool> seen(partitions.size());
  for (const PartitionUpdate& partition : partitions) {
    auto index = static_cast<uint32_t>(partition.partition_index);
    if (index >= seen.size() || seen[index]) return false;
    seen[index] = true;
  }
  return true;
}

void assign_broker_ids(std::vector<int32_t>& to, std::span<const proto::BrokerId> from) {
  to.resize(from.size());
  std::ranges::transform(from, to.begin(), [](proto::BrokerId id) { return id.value; });
}

}  // namespace

void set_topic_error(TopicMetadata& topic, Error error) {
  topic.error = std::move(error);
  for (PartitionInfo& partition : topic.partitions) partition.leader = -1;
}

bool update_topic(TopicMetadata& topic, const proto::MetadataResponse::MetadataResponseTopic& update, int16_t version,
                  const std::function<bool(int32_t)>& is_known_broker) {
  // Leader epochs were not reliable during reassignments before this version.
  constexpr int16_t kFirstVersionWithEpochs = 9;
  int16_t code = update.error_code;
  if (code == 0 && update.partitions.empty()) code = proto::wire(proto::ErrorCode::kLeaderNotAvailable);
  if (code != 0) {
    set_topic_error(topic, broker_error(code, "Topic " + topic.name));
    return topic.error.retriable();
  }
  if (!are_numbered_densely(update.partitions)) {
    set_topic_error(topic, {ErrorCode::kMalformedResponse,
                            "The metadata of topic " + topic.name + " has duplicate or missing partition numbers"});
    return true;
  }

  // A recreated topic starts with new epochs. Without ids, an error in between is the only sign of a deletion.
  if (topic.id != update.topic_id || (topic.id.is_zero() && topic.error)) topic.partitions.clear();
  topic.id = update.topic_id;
  topic.error = {};
  // A topic never loses partitions, so a shorter list with the same id is stale.
  bool needs_refresh = !topic.id.is_zero() && update.partitions.size() < topic.partitions.size();
  if (!needs_refresh) topic.partitions.resize(update.partitions.size());

  for (const PartitionUpdate& partition : update.partitions) {
    PartitionInfo& cached = topic.partitions[static_cast<size_t>(partition.partition_index)];
    int32_t epoch = version >= kFirstVersionWithEpochs ? std::max(partition.leader_epoch, -1) : -1;
    if (epoch >= 0 && epoch < cached.leader_epoch) {
      needs_refresh = true;
      continue;
    }
    cached.partition = partition.partition_index;
    cached.leader = partition.leader_id.value;
    // A partition without a leader may lack its epoch. Forgetting the cached one would let an old leader return.
    if (epoch >= 0 || cached.leader >= 0) cached.leader_epoch = epoch;
    assign_broker_ids(cached.replicas, partition.replica_nodes);
    assign_broker_ids(cached.in_sync_replicas, partition.isr_nodes);
  }
  for (PartitionInfo& partition : topic.partitions) {
    if (is_known_broker(partition.leader)) continue;
    partition.leader = -1;
    needs_refresh = true;
  }
  return needs_refresh;
}

}  // namespace pelton::client::detail
