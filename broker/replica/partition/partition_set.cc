#include "broker/replica/partition/partition_set.h"

#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/log.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/write/append_queue.h"

namespace pelton::broker {
namespace {

// A smaller removal is a part of take_over(), so that its partitions serve for as long as the catalog shows them.
constexpr size_t kMaxAtomicRemovals = 128;

// Coordinators lose their partitions together with the topic.
std::vector<const TopicInfo*> early_removals(std::vector<const TopicInfo*> deleted, WorkBudget& budget) {
  std::erase_if(deleted, [](const TopicInfo* topic) { return topic->internal; });
  size_t partitions = 0;
  for (const TopicInfo* topic : deleted) partitions += topic->partitions.size();
  if (partitions > 0 && partitions <= budget.inline_limit(kMaxAtomicRemovals)) deleted.clear();
  return deleted;
}

}  // namespace

PartitionSet::PartitionSet(BrokerShard& here)
    : here_(here),
      watch_turns_(here.shard.loop()),
      unread_(here.shard.loop(), LogLevel::kError, "partition reads failed on this shard"),
      replica_shard_(std::make_unique<ReplicaShard>(here)),
      choice_(here),
      remover_(here, choice_, std::bind_front(&PartitionSet::is_used_by_worker, this),
               [this](const storage::TopicPartition& id) { creator_.free_name(id); }),
      loaders_(here, std::bind_front(&PartitionSet::announce, this)),
      factory_(here, watch_turns_, *replica_shard_, choice_, loaders_),
      creator_(here, *this, factory_, remover_) {}

PartitionSet::~PartitionSet() = default;

Partition* PartitionSet::find(Uuid topic_id, int32_t index) {
  auto found = partitions_.find(Key{topic_id, index});
  return found == partitions_.end() ? nullptr : found->second.get();
}

Partition* PartitionSet::find_current(Uuid topic_id, int32_t index) {
  Partition* partition = find(topic_id, index);
  if (partition != nullptr && is_behind(*partition)) {
    const storage::AppendQueue::Bulk bulk(*here_.storage.appends);
    const TopicInfo& topic = *applied_->find(topic_id);
    apply(topic, *topic.partition(index));
  }
  return partition;
}

bool PartitionSet::is_behind(const Partition& partition) const {
  const TopicInfo* topic = to_apply_.finished() ? nullptr : applied_->find(partition.topic_id());
  const PartitionInfo* info = topic != nullptr ? topic->partition(partition.id().partition) : nullptr;
  return info != nullptr && !partition.replica()->has_applied(*topic, *info);
}

void PartitionSet::load(std::shared_ptr<const CatalogSnapshot> first) {
  creator_.load(*first);
  applied_ = std::move(first);
  opener().start();
}

void PartitionSet::open(std::shared_ptr<const CatalogSnapshot> next, PartitionCreator::Opened done) {
  next_ = std::move(next);
  opened_ = std::move(done);
  TopicChanges changes = next_->changes_since(applied_.get());
  to_remove_ = TopicWalk(early_removals(std::move(changes.removed), here_.shard.loop().budget()));
  to_prepare_ = TopicWalk(std::move(changes.changed));
  prepare();
}

void PartitionSet::prepare() {
  WorkStep step(here_.shard.loop().budget());
  const auto remove_deleted = [&](const TopicInfo& topic, const PartitionInfo& info) {
    Partition* partition = find(topic.id, info.index);
    if (partition == nullptr) return;
    step.add_cost(WorkBudget::kExpensive);
    remove(*partition, proto::ErrorCode::kUnknownTopicOrPartition, storage::LogRemoval::Files::kDelete);
  };
  const auto prepare_changed = [&](const TopicInfo& topic, const PartitionInfo& info) {
    // A replica's role must not be newer than the shard's catalog, from which recovery applies it again.
    if (here_.config.cluster.has_other_brokers()) return prepare_removal(topic, info, step);
    const storage::AppendQueue::Bulk bulk(*here_.storage.appends);
    apply(topic, info);
  };
  const ShardId shard = here_.shard.id();
  if (!to_remove_.step(shard, step, remove_deleted) || !to_prepare_.step(shard, step, prepare_changed)) {
    return here_.shard.loop().budget().defer(preparing_);
  }
  creator_.open(*next_, std::exchange(opened_, nullptr));
}

void PartitionSet::prepare_removal(const TopicInfo& topic, const PartitionInfo& info, WorkStep& step) {
  Partition* partition = has_local_replica(here_.config, info) ? nullptr : find(topic.id, info.index);
  if (partition == nullptr) return;
  if (topic.internal || reassigned_.size() < here_.shard.loop().budget().inline_limit(kMaxAtomicRemovals)) {
    return reassigned_.push_back({topic.id, info.index});
  }
  step.add_cost(WorkBudget::kExpensive);
  remove(*partition, proto::ErrorCode::kNotLeaderOrFollower, storage::LogRemoval::Files::kKeepReassigned);
}

void PartitionSet::apply(const TopicInfo& topic, const PartitionInfo& info) {
  Partition* partition = find(topic.id, info.index);
  if (partition == nullptr || (partition->is_replicated() && partition->replica()->has_applied(topic, info))) return;
  partition->set_config(topic.log_config);
  partition->apply_metadata(topic, info);
}

bool PartitionSet::is_leaving(Uuid topic_id, int32_t index) const {
  if (!next_) return false;
  const TopicInfo* topic = next_->find(topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(index) : nullptr;
  return info == nullptr || !has_local_replica(here_.config, *info);
}

bool PartitionSet::is_reassigned_away(const ReplicaKey& key) const {
  return is_leaving(key.topic_id, key.index) && next_->find(key.topic_id) != nullptr;
}

void PartitionSet::take_over(std::shared_ptr<const CatalogSnapshot> next, std::function<void()> done) {
  TopicChanges changes = next->changes_since(applied_.get());
  if (!here_.config.cluster.has_other_brokers()) changes.changed.clear();  // open() has applied them.
  using Files = storage::LogRemoval::Files;
  const auto remove_replica = [this](const Key& key, proto::ErrorCode error, Files files) {
    if (Partition* partition = find(key.topic_id, key.index)) remove(*partition, error, files);
  };
  for (const TopicInfo* topic : changes.removed) {
    for (const PartitionInfo& info : topic->partitions) {
      if (info.shard != here_.shard.id()) continue;
      remove_replica({topic->id, info.index}, proto::ErrorCode::kUnknownTopicOrPartition, Files::kDelete);
    }
  }
  for (const Key& key : std::exchange(reassigned_, {})) {
    remove_replica(key, proto::ErrorCode::kNotLeaderOrFollower, Files::kKeepReassigned);
  }
  for (const TopicInfo* topic : changes.removed) traffic_.erase(topic->id);
  // The coordinators follow the catalog at once.
  for (const TopicInfo* topic : changes.changed) {
    if (!topic->internal) continue;
    for (const PartitionInfo& info : topic->partitions) apply(*topic, info);
  }
  applied_ = std::move(next);
  next_.reset();
  creator_.resume();
  to_apply_ = TopicWalk(std::move(changes.changed));
  taken_over_ = std::move(done);
  apply_roles();
}

void PartitionSet::apply_roles() {
  {
    const storage::AppendQueue::Bulk bulk(*here_.storage.appends);
    WorkStep step(here_.shard.loop().budget());
    if (!to_apply_.step(here_.shard.id(), step, std::bind_front(&PartitionSet::apply, this))) {
      return here_.shard.loop().budget().defer(applying_);
    }
  }
  std::exchange(taken_over_, nullptr)();
}

void PartitionSet::insert(std::unique_ptr<Partition> partition) {
  partition->set_owner(*this);
  partition->set_traffic(traffic_[partition->topic_id()], total_traffic_);
  if (partition->log().offline()) set_unusable(*partition, true);
  choice_.count(partition->log().home(), 1);
  Key key{partition->topic_id(), partition->id().partition};
  Partition& added = *partition;
  partitions_.emplace(key, std::move(partition));
  for (ReplicaListener* listener : listeners_) listener->on_replica_added(added);
}

void PartitionSet::on_log_failed(Partition& partition, SysError error) {
  storage::Log& log = partition.log();
  if (log.failed()) announce(partition);
  // A bad sector in one replica says nothing about the other logs of its directory.
  const bool bad_sector = partition.is_replicated() && error.code == ENODATA;
  if (log.home() == nullptr || (!bad_sector && here_.disk_failures.report(here_, *log.home(), error))) return;
  // The directory stays online. Of a log that has failed there is a line already; of a read there would be none.
  if (!log.failed()) return unread_.tell("{} could not be read: {}", partition.id().directory_name(), to_string(error));
  // A removed file is not a failed write or sync, so the remaining files can be trusted.
  if (error.code == ENOENT) return loaders_.reloader_for(partition).add(partition);
  // Other replicas serve meanwhile, and a probe decides when this one takes part again.
  if (partition.is_replicated()) loaders_.reloader_for(partition).add_failed(partition);
  report_impairment(partition, Impairment::kFailed);
}

void PartitionSet::on_disk_full(Partition& partition, bool blocks_retention) {
  here_.disk_failures.report_full(here_, *partition.log().home(), blocks_retention);
}

void PartitionSet::announce(Partition& partition) {
  set_unusable(partition, partition.log().failed());
  if (partition.log().failed()) {
    for (ReplicaListener* listener : listeners_) listener->on_log_offline(partition);
    return;
  }
  // The coordinator of the partition loads it now.
  if (is_internal_topic(partition.id().topic)) here_.notify_catalog_applied();
  for (ReplicaListener* listener : listeners_) listener->on_log_opened(partition);
}

void PartitionSet::set_unusable(const Partition& partition, bool unusable) {
  if (!is_internal_topic(partition.id().topic)) return;
  if (Partition* own = unusable ? find(partition.topic_id(), partition.id().partition) : nullptr) {
    // The repair of a known range decides about a handover.
    const bool unexplained = !own->log().failed() && !own->log().findings().gap_from(0);
    if (own->is_leader() && unexplained) report_impairment(*own, Impairment::kUnreadable);
  }
  std::lock_guard guard(unusable_mutex_);
  if (unusable) {
    unusable_.emplace(partition.topic_id(), partition.id().partition);
  } else {
    unusable_.erase({partition.topic_id(), partition.id().partition});
  }
}

bool PartitionSet::has_unusable(Uuid topic_id) const {
  std::lock_guard guard(unusable_mutex_);
  auto first = unusable_.lower_bound({topic_id, 0});
  return first != unusable_.end() && first->first == topic_id;
}

void PartitionSet::fail_in(const storage::LogDir& directory, SysError error) {
  for (auto& [key, partition] : partitions_) {
    if (!partition->retired() && partition->log().home() == &directory) partition->log().fail(error);
  }
}

void PartitionSet::remove(Partition& partition, proto::ErrorCode error, storage::LogRemoval::Files files) {
  auto found = partitions_.find(Key{partition.topic_id(), partition.id().partition});
  std::unique_ptr<Partition> owned = std::move(found->second);
  partitions_.erase(found);
  loaders_.cancel_reload(partition);
  set_unusable(partition, false);
  partition.retire(error);
  opener().forget(partition);
  for (ReplicaListener* listener : listeners_) listener->on_replica_removed(partition);
  remover_.remove(std::move(owned), files);
}

bool PartitionSet::is_used_by_worker(const Partition& partition) const {
  // A shutdown creates no log under the same name, and does not wait for compaction.
  if (!here_.stopping && file_users_.in_compaction_step(&partition)) return true;
  return file_users_.is_switching(&partition) || loaders_.uses(partition);
}

TopicTraffic PartitionSet::traffic(Uuid topic_id) const {
  auto found = traffic_.find(topic_id);
  return found == traffic_.end() ? TopicTraffic{} : found->second;
}

void PartitionSet::count_sent(Uuid topic_id, uint64_t bytes, uint64_t records) {
  TopicTraffic sent{.bytes_out = bytes, .records_out = records};
  total_traffic_ += sent;
  if (auto found = traffic_.find(topic_id); found != traffic_.end()) {
    found->second += sent;
  } else if (loaded() && (next_ ? next_ : applied_)->find(topic_id) != nullptr) {
    traffic_.emplace(topic_id, sent);
  }
}

void PartitionSet::stop_loading() {
  opener().stop();
  remover_.removal().stop();
}
bool PartitionSet::loading() const { return loaders_.busy() || remover_.busy(); }

void PartitionSet::request_syncs() {
  std::vector<storage::Log*> unsynced;
  for (auto& [key, partition] : partitions_) {
    storage::Log& log = partition->log();
    if (!log.failed() && log.synced_end().offset < log.written_end().offset) unsynced.push_back(&log);
  }
  storage::Log::request_syncs(unsynced);
}

std::vector<std::string> PartitionSet::close_all() {
  here_.storage.closing = true;
  preparing_.cancel();
  applying_.cancel();
  to_apply_ = {};
  creator_.close();
  remover_.close();
  loaders_.stop_reloads();
  std::vector<std::string> failures;
  for (auto& [key, partition] : partitions_) {
    // Closed first: it writes what is queued, and the bytes are there until their waiter is told.
    storage::LogDir* home = partition->log().home();
    auto closed = partition->log().close();
    if (!closed && home != nullptr && closed.error().code == ENOENT) {
      // Removed files concern only this partition.
      home->exclude_from_clean_shutdown(partition->id());
    } else if (!closed && home != nullptr && !home->offline()) {
      failures.push_back(partition->id().directory_name() + ": " + to_string(closed.error()));
    }
    partition->retire(proto::ErrorCode::kNotLeaderOrFollower);
  }
  opener().close();
  return failures;
}

bool PartitionSet::discard(Partition& partition, storage::LogRemoval::Files files) {
  if (next_ || is_used_by_worker(partition)) return false;
  factory_.note_discarded({partition.topic_id(), partition.id().partition});
  remove(partition, proto::ErrorCode::kNotLeaderOrFollower, files);
  return true;
}

void PartitionSet::report_impairment(Partition& partition, Impairment cause) {
  if (!partition.is_replicated()) return;
  for (ReplicaListener* listener : listeners_) listener->on_impaired(partition, cause);
}

void PartitionSet::on_suspected(Partition& partition, const Suspicion& cause) {
  for (ReplicaListener* listener : listeners_) listener->on_suspected(partition, cause);
}

void PartitionSet::on_damaged(Partition& partition, storage::OffsetRange range) {
  // This line has its own limit, so that it does not suppress the one with the disk's error.
  thread_local LogLimiter limiter;
  if (uint64_t suppressed = 0; limiter.allow(here_.shard.loop().now_ns(), suppressed)) {
    log_error("{} is damaged or unreadable near offset {}. {} ({} similar messages suppressed)",
              partition.log().directory(), range.begin,
              partition.is_replicated()
                  ? "It is repaired from another replica if one has these records"
                  : "Restore the segment from a copy, or stop the broker and run 'pelton-cli log repair' on that "
                    "directory",
              suppressed);
  }
  for (ReplicaListener* listener : listeners_) listener->on_damaged(partition, range.begin);
  announce_condition(partition);
}

// Each finding and each failed repair is announced, and either may stem from a disk that has failed as a whole.
void PartitionSet::announce_condition(Partition& partition) {
  const storage::Log& log = partition.log();
  if (log.home() != nullptr && !log.failed() && log.findings().needs_repair())
    here_.disk_failures.probe(here_, *log.home());
  for (ReplicaListener* listener : listeners_) listener->on_condition_changed(partition);
}

}  // namespace pelton::broker
