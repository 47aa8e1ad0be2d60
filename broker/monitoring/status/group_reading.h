// The parts that the routes about groups share: a walk over a shard's coordinators, and committed offsets with lag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {

// Visits the loaded coordinators of a shard. It is ready for the next shard when it has finished with one.
class CoordinatorWalk {
 public:
  // Calls step(GroupCoordinator&) until it returns true, and then goes on to the next coordinator. step() must spend
  // from the slice. Returns true after the last coordinator.
  template <class Step>
  bool advance(BrokerShard& here, Slice& slice, const Step& step) {
    while (slice.has_room()) {
      const group::GroupShard::Listed listed = here.services->groups.list_from(index_);
      if (listed.index < 0) {
        index_ = 0;
        return true;
      }
      if (listed.index != index_ || listed.coordinator == nullptr) after.reset();
      index_ = listed.index;
      if (listed.coordinator == nullptr) incomplete = true;
      if (listed.coordinator == nullptr || step(*listed.coordinator)) {
        after.reset();
        ++index_;
      }
    }
    return false;
  }

  std::optional<std::string> after;  // step() keeps its position here. It is cleared for each coordinator.
  bool incomplete = false;           // A coordinator was skipped because it is loading or offline.

 private:
  int32_t index_ = 0;
};

// Searches the shard's groups for the full name of an abbreviated key. Returns true when it is done with the shard.
bool search_group(BrokerShard& here, Slice& slice, CoordinatorWalk& walk, NameKey& key);

// A position in a group's offsets, which are ordered by topic and partition.
struct OffsetPosition {
  std::string topic;
  int32_t partition = INT32_MIN;
};

// OffsetList copies committed offsets on the coordinators' shards, and then adds the high watermarks in another round.
class OffsetList {
 public:
  struct Entry {
    // Returns no value if the partition's log is unopened or offline, or this broker has no in-sync replica.
    std::optional<int64_t> lag() const;

    size_t owner = 0;  // The caller of copy() chooses it.
    const TopicInfo* topic = nullptr;
    const PartitionInfo* partition = nullptr;
    int64_t committed = 0;
    int64_t commit_time_ms = 0;
    std::optional<int64_t> high_watermark;
  };

  // Appends the offsets from `position` on, until the list has `max_entries`, and advances the position. It skips
  // partitions that the catalog lacks. Returns false if the slice ended first.
  bool copy(const group::TopicOffsets* offsets, const CatalogSnapshot& catalog, size_t owner, size_t max_entries,
            OffsetPosition& position, Slice& slice);
  // Returns true when it is done with the shard.
  bool read_high_watermarks(BrokerShard& here, Slice& slice);
  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
  size_t next_ = 0;
};

}  // namespace pelton::broker::status
