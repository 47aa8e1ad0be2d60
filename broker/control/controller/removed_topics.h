// RemovedTopics: the partitions of topics that a round removed, and the lines in the checkpoints that are
// still about them. Those leave the disks before a partition may come again under such a name: it would be
// held against the old one's recovery point and log start.
//
// A removal waits only for the log directories that hold its partitions. With several directories, one that takes
// longer than disk_wait_limit_ns() continues beside later rounds.
//
// Owner shard: kCatalogShard (the writer).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "storage/dir/log_starts.h"

namespace pelton::broker {

class RemovedTopics {
 public:
  // Both callbacks get a number that identifies the removal.
  using Overdue = std::function<void(uint64_t removal)>;
  using Done = std::function<void(uint64_t removal, Status outcome)>;

  RemovedTopics(BrokerShard& here, storage::LogStarts& log_starts, Overdue overdue, Done done);
  // Waits for a rewrite of the checkpoints that is in progress.
  ~RemovedTopics();

  // Notes the topics that `shown` has and `next` does not. Returns whether there are any.
  bool note(const std::shared_ptr<const CatalogSnapshot>& shown, const CatalogSnapshot& next);
  bool any() const { return !topics_.empty(); }
  // Call when every shard has retired them. Waits until their directories are renamed, so that any shard can use the
  // names again, and then removes their lines. Calls done once, and overdue at most once before that. After an error
  // they are kept for the next round.
  void forget();
  // Returns whether a removal of this name is in progress. No topic may get the name meanwhile.
  bool holds(std::string_view topic) const;
  // Returns whether an overdue removal is known to wait for this directory.
  bool is_overdue_in(const storage::LogDir& directory) const;

 private:
  class Removal;

  BrokerShard& here_;
  storage::LogStarts& log_starts_;
  Overdue overdue_;
  Done done_;
  std::vector<std::shared_ptr<const TopicInfo>> topics_;
  std::set<const storage::LogDir*> directories_;  // A failed removal has used them.
  uint64_t started_ = 0;
  std::vector<std::unique_ptr<Removal>> removals_;  // Those that have ended are freed when the next one starts.
};

}  // namespace pelton::broker
