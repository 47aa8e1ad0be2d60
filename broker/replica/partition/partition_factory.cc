#include "broker/replica/partition/partition_factory.h"

#include <algorithm>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/dir/log_load.h"
#include "storage/log/files/remote_join.h"

namespace pelton::broker {
namespace {

// The advice is withheld while a directory is offline, because that one may still have the records.
std::string advice_on_lost_disk(const BrokerShard& here, Uuid directory) {
  if (here.config.cluster.can_refill_logs() || has_offline_directory(here.log_dirs)) return "";
  if (is_unassigned_directory(directory) || find_named_directory(here.log_dirs, directory) != nullptr) return "";
  return fmt::format(
      ". If that disk is lost for good, set directory.id={} in the meta.properties of its replacement and restart. "
      "Its partitions then start empty, and tiered ones keep their remote records",
      directory.to_string());
}

// The controller can keep a removed replica eligible, and takes it for complete when a reassignment adds it again. A
// log that is found may stem from before the removal.
bool is_added_as_candidate(const BrokerShard& here, const TopicInfo& topic, const PartitionInfo& info, bool is_new) {
  const int32_t self = here.config.node_id;
  // One catalog can contain both the start and the end of the reassignment.
  const TopicInfo* before = here.partitions->loaded() ? here.partitions->applied()->find(topic.id) : nullptr;
  const PartitionInfo* earlier = before != nullptr ? before->partition(info.index) : nullptr;
  const bool added = is_being_added(info, self) || (earlier != nullptr && !has_local_replica(here.config, *earlier));
  const bool led_last = is_new && info.extra && std::ranges::count(info.extra->last_known_elr, self) > 0;
  return added && (is_isr_or_eligible(info, self) || led_last);
}

}  // namespace

void PartitionFactory::scan() {
  scanned_ = here_.log_dirs.online();
  size_t found = 0;
  for (const storage::LogDir* directory : scanned_) found += directory->partitions().size();
  few_logs_ = found <= here_.config.logs_opened_at_startup;
  future_logs_ = storage::find_future_logs(here_.shard.io().files(), here_.log_dirs);
}

PartitionFactory::Place PartitionFactory::locate(const TopicInfo& topic, const PartitionInfo& info) {
  const storage::TopicPartition id{topic.name, info.index};
  auto holder = std::ranges::find_if(scanned_, [&](auto* each) { return storage::LogLoad::is_found(*each, id); });
  if (holder != scanned_.end()) return {Origin::kFound, *holder};
  if (here_.config.cluster.can_refill_logs()) return place_missing(topic, info);
  // The catalog may name the target of a move already, although the log is in the missing source.
  return {Origin::kNotFound, was_moving(topic.id, info.index) ? nullptr : here_.log_dirs.for_missing(info.directory)};
}

bool PartitionFactory::was_moving(Uuid topic_id, int32_t index) const {
  return std::ranges::any_of(future_logs_, [&](const storage::FutureLog& future) {
    return future.topic_id == topic_id && future.id.partition == index && future.has_segments;
  });
}

// An empty log is only right for a replica that has never held a record.
PartitionFactory::Place PartitionFactory::place_missing(const TopicInfo& topic, const PartitionInfo& info) {
  const storage::TopicPartition id{topic.name, info.index};
  const bool moving = was_moving(topic.id, info.index);
  const bool named = find_online_directory(here_.log_dirs, info.directory) != nullptr;
  if ((moving || !named) && has_offline_directory(here_.log_dirs)) return {Origin::kLost, nullptr};
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    if (held_before(*directory, id, topic.id, Origin::kNotFound) > 0) return {Origin::kLost, directory};
  }
  // A power loss can take a whole log that was never synced, whether or not the replica had withdrawn at that moment.
  const storage::LogDir* last_home = find_named_directory(here_.log_dirs, info.directory);
  const bool crashed = last_home != nullptr && !last_home->clean_start();
  const bool lost = moving || (!named && !crashed && !is_unassigned_directory(info.directory));
  return {lost ? Origin::kLost : Origin::kNew, choice_.choose(id, info.directory)};
}

// Returns whether the metadata refers to the copy in `home`, and not to one that has held more records elsewhere.
bool PartitionFactory::is_verified(const TopicInfo& topic, const PartitionInfo& info, Origin origin,
                                   const storage::LogDir* home) const {
  if (is_added_as_candidate(here_, topic, info, origin == Origin::kNew)) return false;
  if (info.replicas.size() == 1) return info.directory != kIncompleteDirectoryId;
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

Result<std::unique_ptr<Partition>, std::string> PartitionFactory::build(const TopicInfo& topic,
                                                                        const PartitionInfo& info, const Place& place,
                                                                        storage::MakeFiles when) {
  const auto [origin, home] = place;
  const storage::TopicPartition id{topic.name, info.index};
  auto partition = std::make_unique<Partition>(here_.notices, watch_turns_, id, topic.id, info.leader_epoch,
                                               /*always_synced=*/topic.internal);
  if (here_.config.cluster.has_other_brokers()) {
    const auto stored = home != nullptr ? home->checkpoint_of(id) : std::nullopt;
    const auto entry = origin == Origin::kFound ? stored : std::nullopt;
    partition->join_cluster(replicas_, entry ? entry->high_watermark : 0);
    ReplicaCondition& condition = partition->replica()->condition();
    const auto take_time = [&](const storage::PartitionCheckpoint& line) {
      condition.on_caught_up_at(line.caught_up_ms == kJoiningMark ? kNeverCaughtUpMs : line.caught_up_ms);
    };
    if (entry) take_time(*entry);
    // A crash can precede the first checkpoint of a refill.
    const bool may_be_new_copy = origin == Origin::kFound && !home->clean_start() &&
                                 (!entry || entry->high_watermark <= 0) &&
                                 std::ranges::count(info.isr, here_.config.node_id) == 0;
    if (!is_verified(topic, info, origin, home)) {
      const storage::LogDir* named = find_online_directory(here_.log_dirs, info.directory);
      const bool moved = origin == Origin::kFound && named != nullptr && named != home && named->clean_start();
      const auto left = moved ? named->checkpoint_of(id) : std::nullopt;
      const bool was_complete = left && left->caught_up_ms != kJoiningMark;
      condition.on_found_unverified(was_complete ? std::optional(held_before(*named, id, topic.id, Origin::kNotFound))
                                                 : std::nullopt);
      if (left) take_time(*left);
    } else if ((stored && stored->caught_up_ms == kJoiningMark) || may_be_new_copy) {  // An empty one has no files yet.
      condition.on_found_joining();
    }
  }
  if (home == nullptr) {
    here_.notices.lost.tell("{} is offline: its log directory is unavailable{}", id.directory_name(),
                            advice_on_lost_disk(here_, info.directory));
  }
  auto attached = attach_log(*partition, Partition::effective(topic.log_config, topic.internal), origin, home, when);
  if (!attached) return std::unexpected(std::move(attached.error()));
  partition->apply_metadata(topic, info);
  discarded_.erase({topic.id, info.index});
  return partition;
}

Result<void, std::string> PartitionFactory::attach_log(Partition& partition, const storage::LogConfig& config,
                                                       Origin origin, storage::LogDir* home, storage::MakeFiles when) {
  const storage::TopicPartition& id = partition.id();
  if (home == nullptr) {
    partition.attach(offline(partition, config, home), config);
    return {};
  }
  if (origin == Origin::kFound) {
    // The coordinators read the internal topics at once.
    auto unopened = is_internal_topic(id.topic) ? nullptr
                                                : storage::LogLoad::defer(*home, here_.storage, partition, id,
                                                                          partition.topic_id(), config, few_logs_);
    if (unopened) {
      partition.attach(std::move(unopened), config);
      loaders_.opener().add(partition);
      return {};
    }
    uint64_t began_ns = here_.shard.io().now_ns();
    auto log = home->load_log(here_.storage, partition, id, config, /*replaced=*/nullptr, partition.leader_epoch());
    partition.attach(log ? std::move(*log) : offline(partition, config, home), config);
    if (log) return {};
    auto files = storage::fingerprint_partition(here_.shard.io().files(), partition.log().directory());
    loaders_.reloader_for(partition).add_unloaded(partition, log.error(), files, here_.shard.io().now_ns() - began_ns);
    return {};
  }
  if (origin == Origin::kLost) {
    partition.attach(offline(partition, config, home), config);
    loaders_.reloader_for(partition).add_missing(partition);
    return {};
  }
  if (!here_.config.cluster.can_refill_logs() && held_before(*home, id, partition.topic_id(), origin) > 0) {
    partition.attach(offline(partition, config, home), config);
    auto files = storage::fingerprint_partition(here_.shard.io().files(), partition.log().directory());
    loaders_.reloader_for(partition).add_unloaded(partition, {.text = LogReloader::missing_directory(partition)}, files,
                                                  0);
    return {};
  }
  // The disk may have been replaced. The load continues the log after its remote segments.
  if (origin == Origin::kNotFound && config.remote_storage &&
      !storage::remembers_its_records(here_.shard.io().files(), home->path())) {
    partition.attach(offline(partition, config, home), config);
    loaders_.reloader_for(partition).add(partition);
    return {};
  }
  auto log = home->create_log(here_.storage, partition, id, partition.topic_id(), config, when);
  if (!log) return on_creation_failed(partition, config, *home, log.error());
  partition.attach(std::move(*log), config);
  return {};
}

Result<void, std::string> PartitionFactory::on_creation_failed(Partition& partition, const storage::LogConfig& config,
                                                               storage::LogDir& home, SysError error) {
  std::string name = partition.id().directory_name();
  // A directory that is in the way says nothing about the disk.
  if (error.code == EEXIST)
    return std::unexpected("cannot create the log of " + name + ": " + home.path() + "/" + name +
                           " already exists with other contents; move it away");
  bool passes = storage::is_transient(error) || error.code == EACCES || error.code == EPERM;
  if (passes || !here_.disk_failures.report(here_, home, error))
    return std::unexpected("cannot create the log of " + name + ": " + to_string(error));
  partition.attach(offline(partition, config, &home), config);
  return {};
}

// Returns the partition's durable end at the start of this process. Apache Kafka creates a missing log empty, which on
// a single node would lose its records silently and reset its consumers.
int64_t PartitionFactory::held_before(const storage::LogDir& home, const storage::TopicPartition& id, Uuid topic_id,
                                      Origin origin) {
  int64_t marked = home.durable_offset(topic_id, id.partition);
  // A checkpoint entry has no topic id, so after startup it may belong to a deleted topic.
  auto line = origin == Origin::kNotFound ? home.checkpoint_of(id) : std::nullopt;
  return std::max(marked, line ? line->recovery_point : 0);
}

std::unique_ptr<storage::Log> PartitionFactory::offline(Partition& partition, const storage::LogConfig& config,
                                                        storage::LogDir* home) {
  if (home == nullptr)
    return storage::LogDirs::lost_log(here_.storage, partition, partition.id(), partition.topic_id(), config);
  return home->offline_log(here_.storage, partition, partition.id(), partition.topic_id(), config);
}

}  // namespace pelton::broker
