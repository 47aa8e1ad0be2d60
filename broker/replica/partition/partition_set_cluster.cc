// The part of PartitionSet that only a cluster needs: replicas that leave, return or have lost their records.
#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/log_reloader.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/log.h"

namespace pelton::broker {

// An empty log is only right for a replica that has never held a record.
std::pair<PartitionSet::Origin, storage::LogDir*> PartitionSet::place_missing(const TopicInfo& topic,
                                                                              const PartitionInfo& info) {
  const storage::TopicPartition id{topic.name, info.index};
  const bool moving = was_moving(topic.id, info.index);
  const bool named = find_online_directory(here_.log_dirs, info.directory) != nullptr;
  if ((moving || !named) && has_offline_directory(here_.log_dirs)) return {Origin::kLost, nullptr};
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    if (held_before(*directory, id, topic.id, Origin::kNotFound) > 0) return {Origin::kLost, directory};
  }
  const bool lost = moving || (!named && !is_unassigned_directory(info.directory));
  return {lost ? Origin::kLost : Origin::kNew, choice_.choose(id, info.directory)};
}

// Returns whether the metadata refers to the copy in `home`, and not to one that has held more records elsewhere.
bool PartitionSet::is_verified(const TopicInfo& topic, const PartitionInfo& info, Origin origin,
                               const storage::LogDir* home) const {
  if (info.replicas.size() == 1) return true;
  if (origin == Origin::kNew) {
    return info.directory != kIncompleteDirectoryId && !discarded_.contains({topic.id, info.index});
  }
  if (is_unassigned_directory(info.directory) || info.directory == kLostDirectoryId) return true;
  const storage::LogDir* named = find_named_directory(here_.log_dirs, info.directory);
  // A move assigns the replica to its target before it switches the log.
  const auto is_target = [&](const storage::FutureLog& future) {
    return future.home == named && future.topic_id == topic.id && future.id.partition == info.index;
  };
  return named != nullptr && (named == home || std::ranges::any_of(future_logs_, is_target));
}

bool PartitionSet::name_in_use(const TopicInfo& topic, int32_t index) {
  if (!departed_.empty() && departed_.contains(storage::TopicPartition{topic.name, index}.directory_name())) {
    return true;
  }
  if (removal_.size() > 0 && removal_.holds({topic.name, index})) return here_.config.cluster.catalog_may_lag();
  const TopicInfo* earlier = applied_ && here_.config.cluster.catalog_may_lag() ? applied_->find(topic.name) : nullptr;
  return earlier != nullptr && earlier->id != topic.id && find(earlier->id, index) != nullptr;
}

bool PartitionSet::has_lost_records(const Partition& partition) const {
  return std::ranges::any_of(reloaders_, [&](const auto& entry) { return entry.second->is_damaged(partition); });
}

bool PartitionSet::discard(Partition& partition, storage::LogRemoval::Files files) {
  if (next_ || is_used_by_worker(partition)) return false;
  discarded_.insert({partition.topic_id(), partition.id().partition});
  remove(partition, proto::ErrorCode::kNotLeaderOrFollower, files);
  return true;
}

void PartitionSet::report_impairment(Partition& partition, Impairment cause) {
  if (partition.replica() == nullptr) return;
  for (ReplicaListener* listener : listeners_) listener->on_impaired(partition, cause);
}

void PartitionSet::announce_condition(Partition& partition) {
  for (ReplicaListener* listener : listeners_) listener->on_condition_changed(partition);
}

void PartitionSet::on_removed(storage::LogDir& home, const storage::TopicPartition& id, Status outcome) {
  if (!outcome && !here_.disk_failures.report(here_, home, outcome.error())) {
    here_.notices.failed.tell("Cannot remove {} from {}: {}. Check the disk, then restart the broker",
                              id.directory_name(), home.path(), to_string(outcome.error()));
    unremoved_.insert(id.directory_name());
  }
  if (here_.config.cluster.catalog_may_lag()) free_name(id);
}

void PartitionSet::free_name(const storage::TopicPartition& id) {
  freed_.push_back(id);
  here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
}

void PartitionSet::add_freed() {
  constexpr size_t kMaxNamesPerIteration = 64;
  if (next_ || here_.stopping) return;  // take_over() starts the timer again.
  for (size_t i = 0; i < kMaxNamesPerIteration && !freed_.empty(); ++i) {
    const storage::TopicPartition id = std::move(freed_.back());
    freed_.pop_back();
    const TopicInfo* topic = applied_->find(id.topic);
    const PartitionInfo* info = topic != nullptr ? topic->partition(id.partition) : nullptr;
    if (info == nullptr || !is_missing(*topic, *info)) continue;
    if (add_new(*topic, *info)) {
      announce(*find(topic->id, info->index));
    } else if (uncreated_++ == 0) {
      start_retry(kFirstRetryNs);
    }
  }
  if (!freed_.empty()) here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
}

}  // namespace pelton::broker
