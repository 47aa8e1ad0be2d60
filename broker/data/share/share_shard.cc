#include "broker/data/share/share_shard.h"

#include <string>
#include <utility>

#include "broker/core/common/limit_log.h"
#include "broker/core/config/resources.h"
#include "broker/data/share/share_partition.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/printable.h"

namespace pelton::broker::share {
namespace {

size_t share_partition_bytes(std::string_view group_id) {
  constexpr size_t kContainerBytes = 1024;
  // A call to the coordinator holds a second copy of the group id.
  return sizeof(SharePartition) + kContainerBytes + 2 * group_id.size();
}

}  // namespace

ShareShard::ShareShard(BrokerShard& here, const Sharded<ShareShard>& all, ShareStateChannel& channel,
                       DeadLetterSink& dead_letters, ProduceShard& produce, ShareSubscriptions& subscriptions,
                       const SendOptions& send_options, RemoteReader* remote)
    : here_(here),
      all_(all),
      channel_(channel),
      dead_letters_(dead_letters),
      produce_(produce),
      subscriptions_(subscriptions),
      send_options_(send_options),
      remote_(remote),
      max_partition_bytes_(memory_budgets(here.config, here.shard.count()).share_partitions) {}

ShareShard::~ShareShard() = default;

void ShareShard::on_catalog_applied(BrokerShard&) { here_.partitions->watch_turns().tell(catalog_watches_); }

SharePartition* ShareShard::find(std::string_view group_id, const PartitionId& id) {
  auto found = partitions_.find({group_id, id});
  return found != partitions_.end() ? found->second.get() : nullptr;
}

bool ShareShard::admits(std::string_view group_id, const PartitionId& id) {
  if (all_[0].partition_bytes_ < max_partition_bytes_ || find(group_id, id) != nullptr) return true;
  log_limit(Limit::kSharePartitions, group_id);
  return false;
}

SharePartition& ShareShard::find_or_add(std::string_view group_id, const PartitionId& id) {
  if (SharePartition* found = find(group_id, id)) return *found;
  auto added = std::make_unique<SharePartition>(*this, ShareKey{std::string(group_id), id.topic_id, id.index});
  const Key key{added->key().group_id, id};
  ++counters_.share_partitions;
  all_[0].partition_bytes_ += share_partition_bytes(group_id);
  return *partitions_.emplace(key, std::move(added)).first->second;
}

void ShareShard::drop(SharePartition& partition) {
  const ShareKey& key = partition.key();
  --counters_.share_partitions;
  all_[0].partition_bytes_ -= share_partition_bytes(key.group_id);
  partitions_.erase(partitions_.find({key.group_id, {key.topic_id, key.partition}}));
}

// Every shard is asked, because the member may hold records of partitions that it has removed from its session.
void ShareShard::release_locks(const ShareSession& session) {
  if (here_.stopping) return;
  for (ShardId shard = 0; shard < here_.shard.count(); ++shard) {
    run_on(shard, [group_id = session.group_id, owner = session.owner](ShareShard& there) {
      auto at = there.partitions_.lower_bound({group_id, {Uuid{}, INT32_MIN}});
      for (; at != there.partitions_.end() && std::get<0>(at->first) == group_id; ++at) at->second->release_all(owner);
    });
  }
}

void ShareShard::undo(ShardId owner, std::shared_ptr<const ShareSession> session, const PartitionId& id,
                      std::vector<AcquiredRange> ranges) {
  run_on(owner, [session = std::move(session), id, ranges = std::move(ranges)](ShareShard& there) {
    if (SharePartition* partition = there.find(session->group_id, id)) partition->undo(session->owner, ranges);
  });
}

void ShareShard::run_on(ShardId shard, Task task) {
  if (shard == here_.shard.id()) return task(*this);
  here_.calls.post(shard, [&target = all_[shard], task = std::move(task)](BrokerShard&) { task(target); });
}

void ShareShard::warn(const ShareKey& key, std::string_view problem, proto::ErrorCode error) {
  uint64_t suppressed = 0;
  if (here_.stopping || !warnings_.allow(here_.shard.loop().now_ns(), suppressed)) return;
  const TopicInfo* topic = here_.catalog->find(key.topic_id);
  log_warn("The state of share group {} for {}-{} {} ({})", printable(key.group_id),
           topic != nullptr ? topic->name : key.topic_id.to_string(), key.partition, problem, proto::name(error));
}

}  // namespace pelton::broker::share
