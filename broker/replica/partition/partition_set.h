// PartitionSet: the partitions one shard owns, found by topic id and index.
//
// Owner shard: one. Follows the catalog in two steps: open() makes ready what a new snapshot adds, within
// the work budget; take_over() retires what it has not, when every shard is ready. That retirement is atomic, so open()
// removes partitions in advance if they are many. It also applies a single node's new configurations.
//
// In a cluster, take_over() continues in steps, so a replica's role and configuration can be one catalog behind the
// shard's, but never ahead of it. To a request, that is metadata that arrives a little later. Code that decides from
// both the catalog and the role uses find_current().
//
// In a cluster it holds only this broker's replicas, and neither step waits for files to be created or removed. A
// replica whose name still belongs to a removed log joins the set later (docs/design/replicas.md).
//
// Internal topics get their roles in the same step as the catalog. If more than 128 replicas are reassigned away from a
// shard, the rest are removed in advance.
//
// A partition that is removed while a file thread loads its log, or switches it to another directory, stops serving at
// once. The file thread uses paths, so the files stay until it ends. The publication does not wait for that, on a
// single node either.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/replica/partition/directory_choice.h"
#include "broker/replica/partition/file_users.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/partition_creator.h"
#include "broker/replica/partition/read_watch.h"
#include "broker/replica/partition/replica_listener.h"
#include "broker/replica/partition/topic_walk.h"

namespace pelton::broker {

struct BrokerShard;

class PartitionSet final : private PartitionOwner {
 public:
  explicit PartitionSet(BrokerShard& here);
  PartitionSet(const PartitionSet&) = delete;
  PartitionSet& operator=(const PartitionSet&) = delete;
  ~PartitionSet();

  // nullptr when this shard does not own it (or it is gone). Its log may be unopened (log_opener.h).
  Partition* find(Uuid topic_id, int32_t index);
  // Finds the partition, and first applies a change that take_over() has not reached yet. That may run the callbacks of
  // any waiter on this shard, so neither such a callback nor an operation on a log may call it.
  Partition* find_current(Uuid topic_id, int32_t index);
  // Returns whether take_over() has yet to change the partition's role or configuration.
  bool is_behind(const Partition& partition) const;

  // Adds the partitions of the first snapshot. Most logs that exist on disk are opened later (log_opener.h). Missing
  // ones are created; a failure is logged and retried as after open(). It blocks, so only startup calls it.
  void load(std::shared_ptr<const CatalogSnapshot> first);

  // Creates the logs of partitions that `next` adds here, in several steps, then calls `done` (never inside
  // this call): they are usable, though the catalog does not show them yet. The error is the first one; the
  // others were created all the same, and what is missing is tried again: by the next open(), whose error it is not,
  // and by itself. One at a time. Of very many only the first have their files by then
  // (storage/log/write/log_creation.h).
  void open(std::shared_ptr<const CatalogSnapshot> next, PartitionCreator::Opened done);
  // After open(next): retires the partitions that are not in `next`, and gives replicas their new roles. Only those
  // of internal topics always have them on return. It calls `done` when all have, which may be inside this call.
  void take_over(std::shared_ptr<const CatalogSnapshot> next, std::function<void()> done);

  // Returns whether the next take_over() removes this partition.
  bool is_leaving(Uuid topic_id, int32_t index) const;
  // Returns whether it does so although the topic stays.
  bool is_reassigned_away(const ReplicaKey& key) const;
  bool loaded() const { return applied_ != nullptr; }
  // Returns the catalog that the set follows, or null before load() has ended.
  const CatalogSnapshot* applied() const { return applied_.get(); }
  // Returns true between open() and take_over().
  bool is_changing() const { return next_ != nullptr; }

  // Sets the files of a follower aside and destroys the partition. An empty one takes its place soon afterwards.
  // Returns false if the call has to be repeated later.
  bool discard(Partition& partition, storage::LogRemoval::Files files);
  void report_impairment(Partition& partition, Impairment cause) override;
  void on_damaged(Partition& partition, storage::OffsetRange range) override;
  ReadWatch& read_watch() { return read_watch_; }
  const LackingReplicas& lacking() const { return lacking_; }
  ReplicaShard& replica_shard() { return *replica_shard_; }
  // Reports a log that has been opened or created, or that has turned out to be offline.
  void announce(Partition& partition);

  DirectoryChoice& directory_choice() { return choice_; }
  LogOpener& opener() { return loaders_.opener(); }
  LogLoaders& loaders() { return loaders_; }
  PartitionRemover& remover() { return remover_; }
  // Hands over the unfinished copies that load() has found, including those of other shards.
  std::vector<storage::FutureLog> take_future_logs() { return factory_.take_future_logs(); }
  FileUsers& file_users() { return file_users_; }

  template <class Visit>
  void for_each(Visit&& visit) {
    for (auto& [key, partition] : partitions_) visit(*partition);
  }
  size_t size() const { return partitions_.size(); }
  // Returns how many partitions of the catalog belong here and could not be created yet.
  size_t uncreated() const { return creator_.uncreated(); }
  WatchTurns& watch_turns() { return watch_turns_; }

  // Returns this shard's share of a topic's counters, which is zero for an unknown topic.
  TopicTraffic traffic(Uuid topic_id) const;
  // Returns the sum of this shard's counters, including those of deleted topics.
  const TopicTraffic& total_traffic() const { return total_traffic_; }
  // Counts a part of a fetch response. The partition may belong to another shard.
  void count_sent(Uuid topic_id, uint64_t bytes, uint64_t records);

  void add_listener(ReplicaListener& listener) { listeners_.push_back(&listener); }
  // If it is set, it runs when a partition's retention or log start has changed.
  std::function<void(Partition&)> retention_changed;

  // Records whether a partition of an internal topic is offline, or its coordinator cannot load it.
  void set_unusable(const Partition& partition, bool unusable);
  // Returns whether that holds for a partition of the internal topic on this shard. Any shard may call it.
  bool has_unusable(Uuid topic_id) const;

  // Fails the logs in a directory whose disk has failed.
  void fail_in(const storage::LogDir& directory, SysError error);

  // Shutdown starts no further load, and waits for the last ones.
  void stop_loading();
  bool loading() const;
  // Shutdown: asks for syncs of what was written and is not on stable storage.
  void request_syncs();
  // Shutdown: ends every wait and closes every log; returns one sentence for each that failed.
  std::vector<std::string> close_all();

 private:
  friend class PartitionCreator;  // It calls insert().

  using Key = ReplicaKey;
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept {
      return std::hash<Uuid>{}(key.topic_id) * 31 + static_cast<size_t>(key.index);
    }
  };

  void prepare();
  void prepare_removal(const TopicInfo& topic, const PartitionInfo& info, WorkStep& step);
  void apply_roles();
  void apply(const TopicInfo& topic, const PartitionInfo& info);
  void insert(std::unique_ptr<Partition> partition);
  void on_log_failed(Partition& partition, SysError error) override;
  // Passes a change of the replica's condition on to the listeners.
  void announce_condition(Partition& partition) override;
  void on_disk_full(Partition& partition, bool blocks_retention) override;
  void on_suspected(Partition& partition, const Suspicion& cause) override;
  void on_retention_changed(Partition& partition) override {
    if (retention_changed) retention_changed(partition);
  }
  void remove(Partition& partition, proto::ErrorCode error, storage::LogRemoval::Files files);
  bool is_used_by_worker(const Partition& partition) const;

  BrokerShard& here_;
  WatchTurns watch_turns_;
  RepeatedNotice unread_;  // logs of which the disk did not give something, and which stay online
  std::shared_ptr<const CatalogSnapshot> applied_;
  std::unordered_map<Uuid, TopicTraffic> traffic_;  // The partitions point into it.
  TopicTraffic total_traffic_;
  std::unique_ptr<ReplicaShard> replica_shard_;
  boost::unordered_flat_map<Key, std::unique_ptr<Partition>, KeyHash> partitions_;
  LackingReplicas lacking_;
  std::vector<ReplicaListener*> listeners_{&lacking_};
  std::shared_ptr<const CatalogSnapshot> next_;
  // These belong to the part of open() that comes before the creator's.
  TopicWalk to_remove_;
  TopicWalk to_prepare_;
  std::vector<Key> reassigned_;  // take_over() removes these replicas.
  PartitionCreator::Opened opened_;
  DeferredWork preparing_ = DeferredWork::bind<&PartitionSet::prepare>(this);
  // These belong to the steps of take_over().
  TopicWalk to_apply_;
  std::function<void()> taken_over_;
  DeferredWork applying_ = DeferredWork::bind<&PartitionSet::apply_roles>(this);
  DirectoryChoice choice_;
  PartitionRemover remover_;  // It holds partitions that a load still uses, so it must outlive `loaders_`.
  LogLoaders loaders_;
  PartitionFactory factory_;
  PartitionCreator creator_;
  ReadWatch read_watch_{here_};
  FileUsers file_users_;
  mutable std::mutex unusable_mutex_;
  std::set<std::pair<Uuid, int32_t>> unusable_;
};

}  // namespace pelton::broker
