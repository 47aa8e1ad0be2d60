// PartitionSet: the partitions one shard owns, found by topic id and index.
//
// Owner shard: one. Follows the catalog in two steps: open() makes ready what a new snapshot adds, a few
// logs a turn; take_over() retires what it has not, when every shard is ready.
//
// In a cluster it holds only this broker's replicas, and neither step waits for files to be created or removed. A
// replica whose name still belongs to a removed log joins the set later (docs/design/replicas.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/replica/partition/directory_choice.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/read_watch.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/future_logs.h"
#include "storage/dir/log_removal.h"
#include "storage/log/log_deletion.h"

namespace pelton::broker {

class LogOpener;
class LogReloader;
struct BrokerShard;

class PartitionSet final : private PartitionOwner {
 public:
  explicit PartitionSet(BrokerShard& here);
  PartitionSet(const PartitionSet&) = delete;
  PartitionSet& operator=(const PartitionSet&) = delete;
  ~PartitionSet();

  // nullptr when this shard does not own it (or it is gone). Its log may be unopened (log_opener.h).
  Partition* find(Uuid topic_id, int32_t index);

  // Adds the partitions of the first snapshot. Most logs that exist on disk are opened later (log_opener.h). Missing
  // ones are created; a failure is logged and retried as after open(). It blocks, so only startup calls it.
  void load(std::shared_ptr<const CatalogSnapshot> first);

  // Creates the logs of partitions that `next` adds here, in several turns, then tells `done` (in a later
  // turn): they are usable, though the catalog does not show them yet. The error is the first one; the
  // others were created all the same, and what is missing is tried again: by the next open(), whose error it is not,
  // and by itself. One at a time. Of very many only the first have their files by then (storage/log/log_creation.h).
  using Opened = void (*)(void* owner, Result<void, std::string> outcome);
  void open(std::shared_ptr<const CatalogSnapshot> next, void* owner, Opened done);
  // After open(next): retires the partitions that are not in `next`, hands on changed configs.
  void take_over(std::shared_ptr<const CatalogSnapshot> next);

  // Returns whether the next take_over() removes this partition.
  bool is_leaving(Uuid topic_id, int32_t index) const;
  bool loaded() const { return applied_ != nullptr; }

  // A removed partition has departed until no worker loads or switches its log. It keeps its files and its name.
  // This starts to remove the files of those that no worker uses any more.
  void dispose_departed();
  // Calls `done`, possibly at once, when no departed partition of these topics is left.
  void after_departures(const storage::LogDeletion::TopicNames& topics, std::function<void()> done);

  // Returns the reloader of the partition's log directory.
  LogReloader& reloader_for(Partition& partition);
  // Returns whether the partition is offline because its files are damaged or missing.
  bool has_lost_records(const Partition& partition) const;
  // Sets the files of a follower aside and destroys the partition. An empty one takes its place soon afterwards.
  // Returns false if the call has to be repeated later.
  bool discard(Partition& partition, storage::LogRemoval::Files files);
  void report_impairment(Partition& partition, Impairment cause) override;
  LogOpener& opener() { return *opener_; }
  ReadWatch& read_watch() { return read_watch_; }
  // Passes a change of the replica's condition on to the listeners.
  void announce_condition(Partition& partition);

  DirectoryChoice& directory_choice() { return choice_; }
  storage::LogRemoval& removal() { return removal_; }
  // Hands over the unfinished copies that load() has found, including those of other shards.
  std::vector<storage::FutureLog> take_future_logs() { return std::exchange(future_logs_, {}); }
  // A move and a compaction of one log wait for each other. The removal of a log's files waits for its switch.
  struct FileUsers {
    std::multiset<ReplicaKey> compacting;  // There is at most one for each log directory.
    std::set<ReplicaKey> moving;
    const Partition* switching = nullptr;
  };
  FileUsers& file_users() { return file_users_; }

  template <class Visit>
  void for_each(Visit&& visit) {
    for (auto& [key, partition] : partitions_) visit(*partition);
  }
  size_t size() const { return partitions_.size(); }
  // Returns how many partitions of the catalog belong here and could not be created yet.
  size_t uncreated() const { return uncreated_; }
  WatchTurns& watch_turns() { return watch_turns_; }

  // Returns this shard's share of a topic's counters, which is zero for an unknown topic.
  TopicTraffic traffic(Uuid topic_id) const;
  // Returns the sum of this shard's counters, including those of deleted topics.
  const TopicTraffic& total_traffic() const { return total_traffic_; }
  // Counts a part of a fetch response. The partition may belong to another shard.
  void count_sent(Uuid topic_id, uint64_t bytes, uint64_t records);

  void add_listener(ReplicaListener& listener) { listeners_.push_back(&listener); }

  // Records whether a partition of an internal topic is offline, or its coordinator cannot load it.
  void set_unusable(const Partition& partition, bool unusable);
  // Returns whether that holds for a partition of the internal topic on this shard. Any shard may call it.
  bool has_unusable(Uuid topic_id) const;

  // The directory is offline: so are the logs in it.
  void fail_in(const storage::LogDir& directory, SysError error);

  // Returns how many unopened logs need recovery.
  size_t unrecovered() const;
  // Shutdown starts no further load, and waits for the last ones.
  void stop_loading();
  bool loading() const;
  // Shutdown: asks for syncs of what was written and is not on stable storage.
  void request_syncs();
  // Shutdown: ends every wait and closes every log; returns one sentence for each that failed.
  std::vector<std::string> close_all();

 private:
  // A full disk, or too many open files, lasts seconds or hours.
  static constexpr uint64_t kFirstRetryNs = 1'000'000'000;
  static constexpr uint64_t kLastRetryNs = 8'000'000'000;

  using Key = ReplicaKey;
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept {
      return std::hash<Uuid>{}(key.topic_id) * 31 + static_cast<size_t>(key.index);
    }
  };

  // An open() under way: partitions of `next` that are to be created, and how far that is.
  struct Opening {
    std::shared_ptr<const CatalogSnapshot> next;
    std::vector<std::pair<const TopicInfo*, const PartitionInfo*>> missing;
    size_t at;
    void* owner;
    Opened done;
    Result<void, std::string> outcome;
    size_t failures = 0;
    // These partitions join the set when a worker has created their files.
    std::vector<std::unique_ptr<Partition>> creating;
    bool overdue = false;  // A disk has taken too long, so further partitions do not wait for their files.
  };

  void open_some(Shard&);
  void on_files_created(Partition& partition, Status created);
  void on_creation_overdue();
  void note_failure(Uuid topic_id, int32_t index, std::string error);
  // Returns an error that may pass. After any other error, the partition is offline with its directory.
  Result<void, std::string> on_creation_failed(Partition& partition, const storage::LogConfig& config,
                                               storage::LogDir& home, SysError error);
  void insert(std::unique_ptr<Partition> partition);
  enum class Origin : uint8_t {
    kFound,     // by the start
    kNotFound,  // it is in the first catalog all the same
    kLost,      // In a cluster, the replica is missing although it may have held records.
    kNew,
  };
  bool was_moving(Uuid topic_id, int32_t index) const;
  bool is_verified(const TopicInfo& topic, const PartitionInfo& info, Origin origin, const storage::LogDir* home) const;
  std::pair<Origin, storage::LogDir*> place_missing(const TopicInfo& topic, const PartitionInfo& info);
  Result<void, std::string> add_new(const TopicInfo& topic, const PartitionInfo& info);
  // home: the directory that it was found in, or that the catalog names; null: one that is not there.
  Result<void, std::string> add(const TopicInfo& topic, const PartitionInfo& info, Origin origin,
                                storage::LogDir* home);
  Result<void, std::string> attach_log(Partition& partition, const storage::LogConfig& config, Origin origin,
                                       storage::LogDir* home, storage::MakeFiles when);
  static int64_t held_before(const storage::LogDir& home, const storage::TopicPartition& id, Uuid topic_id,
                             Origin origin);
  // A log that stands for one that cannot be opened.
  std::unique_ptr<storage::Log> offline(Partition& partition, const storage::LogConfig& config, storage::LogDir* home);
  void on_log_failed(Partition& partition, SysError error) override;
  void on_disk_full(Partition& partition, bool blocks_retention) override;
  // Reports a log that has been opened or created, or that has turned out to be offline.
  void announce(Partition& partition);
  void remove(Partition& partition, proto::ErrorCode error, storage::LogRemoval::Files files);
  bool is_used_by_worker(const Partition& partition) const;
  void dispose(Partition& partition, storage::LogRemoval::Files files);
  void on_removed(storage::LogDir& home, const storage::TopicPartition& id, Status outcome);
  void free_name(const storage::TopicPartition& id);
  void add_freed();
  bool name_in_use(const TopicInfo& topic, int32_t index);
  // Returns whether the partition belongs here, is not in the set, and can be added now.
  bool is_missing(const TopicInfo& topic, const PartitionInfo& info);
  std::vector<Partition*> leaving(const TopicChanges& changes);
  void start_retry(uint64_t delay_ns);
  void on_retry();
  uint64_t made_at_once() const;  // logs of each disk
  // Calls visit(topic, partition) for those of `next` that belong here and are not open.
  template <class Visit>
  void for_each_new(const CatalogSnapshot& next, Visit&& visit);

  BrokerShard& here_;
  WatchTurns watch_turns_;
  RepeatedNotice unread_;  // logs of which the disk did not give something, and which stay online
  std::shared_ptr<const CatalogSnapshot> applied_;
  std::unordered_map<Uuid, TopicTraffic> traffic_;  // The partitions point into it.
  TopicTraffic total_traffic_;
  std::unique_ptr<ReplicaShard> replica_shard_;
  boost::unordered_flat_map<Key, std::unique_ptr<Partition>, KeyHash> partitions_;
  std::map<std::string, std::unique_ptr<Partition>> departed_;  // The key is the name of the partition's directory.
  // Each waiter is for another departed partition's topic, which bounds the list.
  std::vector<std::pair<storage::LogDeletion::TopicNames, std::function<void()>>> departure_waiters_;
  std::optional<Opening> opening_;
  // Logs by their directory, since load(), open() or a retry began.
  boost::unordered_flat_map<const storage::LogDir*, uint64_t> created_;
  size_t uncreated_ = 0;  // While it is above 0, the next open() checks every topic.
  uint64_t retry_delay_ns_ = 0;
  // Of the missing ones, since the last wait: so many at their head, and why the first of them failed.
  size_t tried_in_vain_ = 0;
  std::string first_failure_;
  std::string logged_failure_;
  std::vector<ReplicaListener*> listeners_;
  bool few_logs_ = false;  // The startup found so few logs that it opens those that were closed cleanly.
  std::shared_ptr<const CatalogSnapshot> next_;  // It is set between open() and take_over().
  std::map<const storage::LogDir*, std::unique_ptr<LogReloader>> reloaders_;
  std::unique_ptr<LogOpener> opener_;
  DirectoryChoice choice_;
  storage::LogRemoval removal_;
  std::vector<storage::TopicPartition> freed_;  // A replica may be waiting for one of these names.
  std::set<std::string> unremoved_;             // A failed disk has kept traces of logs with these names.
  std::set<ReplicaKey> discarded_;              // The empty logs of these replicas have not been added yet.
  std::vector<storage::FutureLog> future_logs_;
  ReadWatch read_watch_{here_};
  FileUsers file_users_;
  Timer add_freed_ = Timer::bind<&PartitionSet::add_freed>(this);
  mutable std::mutex unusable_mutex_;
  std::set<std::pair<Uuid, int32_t>> unusable_;
  Timer retry_ = Timer::bind<&PartitionSet::on_retry>(this);
  Timer dispose_departed_ = Timer::bind<&PartitionSet::dispose_departed>(this);
  Timer creation_overdue_ = Timer::bind<&PartitionSet::on_creation_overdue>(this);
  Message open_more_ = Message::bind<&PartitionSet::open_some>(this);
};

}  // namespace pelton::broker
