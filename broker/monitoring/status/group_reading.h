// The parts that the routes about groups share: a walk over a shard's coordinators, and offsets with lag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/core/common/readable_range.h"
#include "broker/core/shard/share_progress.h"
#include "broker/core/shard/share_state_channel.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {

// Visits the loaded coordinators of a shard. It is ready for the next shard when it has finished with one.
class CoordinatorWalk {
 public:
  // Calls visit(GroupCoordinator&) until it returns true, and then goes on to the next coordinator. Returns true after
  // the last coordinator.
  template <class Visit>
  bool advance(BrokerShard& here, WorkStep& step, const Visit& visit) {
    while (!step.must_yield()) {
      const group::GroupShard::Listed listed = here.services->groups.list_from(index_);
      if (listed.index < 0) {
        index_ = 0;
        return true;
      }
      if (listed.index != index_ || listed.coordinator == nullptr) after.reset();
      index_ = listed.index;
      if (listed.coordinator == nullptr) incomplete = true;
      if (listed.coordinator == nullptr || visit(*listed.coordinator)) {
        after.reset();
        ++index_;
      }
    }
    return false;
  }

  std::optional<std::string> after;  // visit() keeps its position here. It is cleared for each coordinator.
  bool incomplete = false;           // A coordinator was skipped because it is loading or offline.

 private:
  int32_t index_ = 0;
};

// Searches the shard's groups for the full name of an abbreviated key. Returns true when it is done with the shard.
bool search_group(BrokerShard& here, WorkStep& step, CoordinatorWalk& walk, NameKey& key);

// A position in a group's offsets, which are ordered by topic and partition.
struct OffsetPosition {
  std::string topic;
  int32_t partition = INT32_MIN;
  // A share group keeps its topics in the order of their ids, so OffsetList sorts them by name here first.
  std::map<std::string_view, const TopicInfo*> share_topics;
  std::optional<Uuid> last_share_topic;
};

// Counts the partitions that OffsetList would list for the group, and stops once it has reached `enough`.
size_t count_offsets(const group::GroupCoordinator& coordinator, const group::Group& found, size_t enough,
                     WorkStep& step);

// OffsetList copies committed offsets, or the partitions of share groups, on the group coordinators' shards. Another
// round adds the high watermarks, and the progress that this broker's share coordinators have stored.
class OffsetList {
 public:
  struct Entry {
    // Returns no value if the partition's log is unopened or offline, or this broker has no in-sync replica. A share
    // partition also needs its progress.
    std::optional<int64_t> lag() const;

    size_t owner = 0;  // The caller of copy() chooses it.
    const TopicInfo* topic = nullptr;
    const PartitionInfo* partition = nullptr;
    std::optional<ReadableRange> readable;
    // A share partition has neither of these two.
    std::optional<int64_t> committed;
    std::optional<int64_t> commit_time_ms;
    // Only a share partition has these two. The progress is empty if it is unknown or another broker stores it.
    std::optional<coordinator::Place> share_coordinator;
    std::optional<share::ShareProgress> progress;
  };

  // Appends the offsets from `position` on, until the list has `max_entries`, and advances the position. It skips
  // partitions that the catalog lacks. Returns false if the step must yield first.
  bool copy(const group::GroupCoordinator& coordinator, const group::Group& found, const CatalogSnapshot& catalog,
            size_t owner, size_t max_entries, OffsetPosition& position, WorkStep& step);
  // Returns true when it is done with the shard.
  bool read_partitions(BrokerShard& here, WorkStep& step);
  const std::vector<Entry>& entries() const { return entries_; }

 private:
  bool copy_committed(const group::TopicOffsets* offsets, const CatalogSnapshot& catalog, size_t owner,
                      size_t max_entries, OffsetPosition& position, WorkStep& step);
  bool copy_share_partitions(const group::Group& found, const CatalogSnapshot& catalog, size_t owner,
                             size_t max_entries, OffsetPosition& position, WorkStep& step);
  void read_progress(BrokerShard& here, Entry& entry, WorkStep& step);

  std::vector<Entry> entries_;
  std::map<size_t, share::ShareKey> share_keys_;  // Each owner has one, so that a lookup does not copy the group id.
  size_t next_ = 0;
};

}  // namespace pelton::broker::status
