#include "broker/replica/follower/follower_shard.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/core/config/resources.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/fetcher.h"
#include "broker/replica/follower/log_healer.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/file/disk_health.h"

namespace pelton::broker {
namespace {

constexpr int64_t kCollectFetchersMs = 10;

FollowerMode mode_of(const storage::LogDirs& directories, Partition& partition, Uuid directory, bool in_isr) {
  const storage::LogDir* home = partition.log().home();
  return follower_mode({.verified = partition.replica()->condition().verified(),
                        .in_isr = in_isr,
                        .directory = directory,
                        .home = home != nullptr ? std::optional(home->directory_id()) : std::nullopt,
                        .withdrawn = find_online_directory(directories, withdrawn_id(directory)) != nullptr});
}

}  // namespace

FollowerShard::FollowerShard(BrokerShard& here, PeerShard& peers, ReplicationThrottle throttle)
    : here_(here),
      peers_(peers),
      throttle_(throttle),
      memory_(memory_budgets(here.config, here.shard.count()).leader_responses / here.shard.count()),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kTopics,
               std::bind_front(&FollowerShard::on_partition_changed, this)),
      failures_(here.shard.loop(), LogLevel::kWarn, "partitions cannot be replicated on this shard"),
      healer_(std::make_unique<LogHealer>(here, peers, counters_)) {}

void FollowerShard::start() {
  here_.partitions->add_listener(*this);
  here_.partitions->add_listener(*healer_);
}

FollowerShard::~FollowerShard() = default;

FollowedPartition* FollowerShard::find(Uuid topic_id, int32_t index) const {
  const auto found = partitions_.find({topic_id, index});
  return found == partitions_.end() ? nullptr : found->second.get();
}

void FollowerShard::add_status(const Partition& partition, FollowerStatus& status) const {
  const FollowedPartition* followed = find(partition.topic_id(), partition.id().partition);
  if (followed == nullptr || followed->fetcher() == nullptr) return;
  ++status.partitions;
  status.failed_partitions += followed->failing() ? 1 : 0;
  status.max_lag = std::max(status.max_lag, followed->lag());
}

bool FollowerShard::is_hung(const storage::LogDir* directory) const {
  return here_.log_dirs.places().size() > 1 && directory != nullptr &&
         directory->health().has_stopped(storage::patience::kFollower, here_.shard.loop().now_ns());
}

bool FollowerShard::has_hung_disk() const {
  return std::ranges::any_of(here_.log_dirs.places(),
                             [this](const auto& place) { return is_hung(place.directory.get()); });
}

bool FollowerShard::has_applied_catalog() const { return changes_.has_reached(here_.catalog); }

int64_t FollowerShard::lag(const Partition& partition) const {
  const FollowedPartition* followed = find(partition.topic_id(), partition.id().partition);
  return followed == nullptr ? 0 : followed->lag();
}

void FollowerShard::on_catalog_applied(BrokerShard& here) {
  applied_ = here.catalog;
  changes_.follow(applied_);
}

void FollowerShard::on_partition_changed(const TopicInfo& topic, const PartitionInfo& info) {
  if (info.shard != here_.shard.id()) return;
  if (Partition* partition = here_.partitions->find_current(topic.id, info.index)) assign(*partition);
}

void FollowerShard::assign(Partition& partition) {
  const TopicInfo* topic = applied_ ? applied_->find(partition.topic_id()) : nullptr;
  const PartitionInfo* info = topic != nullptr ? topic->partition(partition.id().partition) : nullptr;
  if (stopped_ || info == nullptr || partition.retired()) return;
  // The walk over the changed topics has yet to reach this partition.
  if (here_.partitions->is_behind(partition)) return;
  healer_->watch(partition);
  const int32_t self = here_.config.node_id;
  const int32_t source = info->leader == self ? partition.replica()->recovery_source() : info->leader;
  if (source < 0) {
    if (FollowedPartition* followed = find(topic->id, info->index)) followed->unfollow();
    return;
  }
  std::unique_ptr<FollowedPartition>& followed = partitions_[{topic->id, info->index}];
  if (!followed) followed = std::make_unique<FollowedPartition>(*this, partition);
  const bool in_isr = std::ranges::count(info->isr, self) > 0;
  followed->follow({.leader = source,
                    .leader_epoch = info->leader_epoch,
                    .throttled = !in_isr && topic->replication.follower_throttled.contains(info->index),
                    .in_isr = in_isr || info->leader == self,
                    .awaited = in_isr || info->leader == self ||
                               std::cmp_less(info->isr.size(), topic->replication.min_insync_replicas),
                    .priority = throttle_priority(*info, self),
                    .mode = mode_of(here_.log_dirs, partition, info->directory, in_isr)});
}

Fetcher& FollowerShard::fetcher_for(int32_t leader, FetchLane lane, const Fetcher* former) {
  std::unique_ptr<Fetcher>& fetcher = fetchers_[{leader, lane}];
  if (fetcher) return *fetcher;
  const bool copies = lane == FetchLane::kCopy;
  const std::optional<uint64_t> round_trip_ns = former != nullptr ? former->round_trip_ns() : std::nullopt;
  fetcher =
      std::make_unique<Fetcher>(*this, leader, lane, copies ? FetchWindow::for_copies(round_trip_ns) : FetchWindow());
  ++fetcher_counts_[copies ? 1 : 0];
  return *fetcher;
}

std::map<int32_t, int> FollowerShard::pipeline_depths() const {
  std::map<int32_t, int> depths;
  for (const auto& [key, fetcher] : fetchers_)
    depths[key.first] = std::max(depths[key.first], fetcher->pipeline_depth());
  return depths;
}

void FollowerShard::on_log_opened(Partition& partition) {
  if (FollowedPartition* followed = find(partition.topic_id(), partition.id().partition)) followed->unfollow();
  assign(partition);
}

void FollowerShard::on_log_offline(Partition& partition) { on_condition_changed(partition); }

void FollowerShard::on_condition_changed(Partition& partition) {
  if (FollowedPartition* followed = find(partition.topic_id(), partition.id().partition)) followed->advance();
}

void FollowerShard::on_replica_removed(Partition& partition) {
  const auto found = partitions_.find({partition.topic_id(), partition.id().partition});
  if (found == partitions_.end()) return;
  found->second->unfollow();
  removed_.push_back(std::move(found->second));
  partitions_.erase(found);
  collect_soon();
}

void FollowerShard::collect_soon() {
  if (!collect_.active()) here_.start_timer(collect_, ns_of_ms(kCollectFetchersMs));
}

void FollowerShard::collect() {
  std::erase_if(fetchers_, [this](const auto& each) { return stopped_ || each.second->is_finished(); });
  fetcher_counts_ = {};
  for (const auto& [key, fetcher] : fetchers_) ++fetcher_counts_[key.second == FetchLane::kCopy ? 1 : 0];
  unchecked_removed_ = removed_.size();
  free_removed();
}

void FollowerShard::free_removed() {
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  for (; unchecked_removed_ > 0; --unchecked_removed_) {
    if (step.must_yield()) return budget.defer(freeing_);
    if (removed_.front()->writer().is_busy()) removed_.push_back(std::move(removed_.front()));
    removed_.pop_front();
  }
  if (!removed_.empty()) collect_soon();
}

void FollowerShard::stop() {
  stopped_ = true;
  healer_->stop();
  for (auto& [key, followed] : partitions_) followed->unfollow();
  collect();
}

// Closing a log completes its writes and its truncation.
bool FollowerShard::idle() const {
  return removed_.empty() &&
         std::ranges::none_of(partitions_, [](const auto& each) { return each.second->writer().warming(); });
}

}  // namespace pelton::broker
