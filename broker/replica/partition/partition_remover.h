// PartitionRemover removes the files of partitions that have left a shard, and knows which names they still hold.
//
// A partition whose log a worker is still using has "departed": it keeps its files until the worker has ended.
// The object belongs to one shard's PartitionSet.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/replica/partition/directory_choice.h"
#include "broker/replica/partition/partition.h"
#include "storage/dir/log_removal.h"
#include "storage/log/write/log_deletion.h"

namespace pelton::broker {

class PartitionRemover {
 public:
  using IsInUse = std::function<bool(const Partition&)>;
  // It is called in a cluster when a new replica may take the name.
  using NameFreed = std::function<void(const storage::TopicPartition&)>;

  PartitionRemover(BrokerShard& here, DirectoryChoice& choice, IsInUse is_in_use, NameFreed name_freed);

  // The partition must have been retired.
  void remove(std::unique_ptr<Partition> partition, storage::LogRemoval::Files files);
  // Starts to remove the files of the departed partitions that no worker uses any more.
  void dispose_departed();
  // Calls `done`, possibly at once, when no departed partition of these topics is left.
  void after_departures(const storage::LogDeletion::TopicNames& topics, std::function<void()> done);

  // Returns whether a new log of this name has to wait.
  [[nodiscard]] bool holds(const std::string& topic, int32_t index) const;
  // Returns whether a failed disk has kept traces of a log with this name.
  [[nodiscard]] bool has_failed(const storage::TopicPartition& id) const {
    return !unremoved_.empty() && unremoved_.contains(id.directory_name());
  }
  [[nodiscard]] bool busy() const { return removal_.busy() || !departed_.empty(); }
  storage::LogRemoval& removal() { return removal_; }
  void close();

 private:
  struct Departed {
    std::unique_ptr<Partition> partition;
    storage::LogRemoval::Files files;
  };

  void dispose(Partition& partition, storage::LogRemoval::Files files);
  void on_removed(storage::LogDir& home, const storage::TopicPartition& id, Status outcome);

  BrokerShard& here_;
  DirectoryChoice& choice_;
  IsInUse is_in_use_;
  NameFreed name_freed_;
  std::map<std::string, Departed> departed_;  // The key is the name of the partition's directory.
  // Each waiter is for another departed partition's topic, which bounds the list.
  std::vector<std::pair<storage::LogDeletion::TopicNames, std::function<void()>>> departure_waiters_;
  storage::LogRemoval removal_;
  std::set<std::string> unremoved_;
  Timer dispose_departed_ = Timer::bind<&PartitionRemover::dispose_departed>(this);
};

}  // namespace pelton::broker
