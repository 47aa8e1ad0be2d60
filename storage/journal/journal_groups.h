// JournalGroups divides the shards into groups. Each group shares one commit journal in each log directory.
//
// The object does not change after its construction, and all shards use it.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "reactor/core/shard.h"
#include "storage/journal/journal_ring.h"

namespace pelton::storage {

class SharedJournal;

class JournalGroups {
 public:
  // Each group has one write in flight. Two of 1 ms leave 1/3 of a cloud volume's 3,000 operations a second to the
  // checkpoints. One group would leave the copying and the checksums to a single core.
  static constexpr size_t kMaxGroups = 2;

  JournalGroups(const std::vector<std::string>& directories, JournalOptions options, size_t shards,
                size_t max_groups = kMaxGroups);

  // Returns whether some group has several shards.
  bool shared() const { return shards_ > groups_.size(); }
  // Consecutive partitions belong to consecutive shards, so a small topic needs few journals.
  size_t group_of(size_t shard) const { return shard * groups_.size() / shards_; }
  std::shared_ptr<SharedJournal> journal(ShardId shard, const std::string& directory) const;
  // Flushes the entries of the shard's group that wait for other shards. See Log::gather_commit.
  void end_gathering(Shard& here) const;

 private:
  size_t shards_;
  std::vector<std::map<std::string, std::shared_ptr<SharedJournal>>> groups_;  // The key is the log directory.
};

}  // namespace pelton::storage
