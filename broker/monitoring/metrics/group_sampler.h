// GroupSampler counts the groups of one shard and copies their offsets for a scrape, in steps.
//
// The size of a scrape is limited. The groups that were active last keep their offsets, so a service that has just
// stopped still raises its alert among any number of abandoned groups.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/group/offset_store.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/uuid.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

namespace group {
class Group;
}

struct OffsetSample {
  std::string topic;
  int32_t partition = 0;
  std::optional<int64_t> offset;  // It is empty if a member has the partition and the group has not committed for it.
  bool pending = false;           // A transaction may be about to replace the offset.
};

// Groups are ordered from the one that was active last.
struct GroupRank {
  int64_t idle_ms = 0;  // It is -1 while the group has members.
  std::string name;

  friend auto operator<=>(const GroupRank&, const GroupRank&) = default;
};

struct GroupCount {
  uint64_t groups = 0;
  uint64_t members = 0;
};
// The key is the type and the state of the groups. Both texts are static.
using GroupCounts = std::map<std::pair<std::string_view, std::string_view>, GroupCount>;

struct GroupsSample {
  uint64_t count = 0;
  GroupCounts by_status;
  std::map<GroupRank, std::vector<OffsetSample>> offsets;
  size_t name_bytes = 0;  // Each offset repeats the name of its group.
  uint64_t left_out = 0;
  uint64_t abandoned_left_out = 0;  // These are a part of `left_out`.
};

class GroupSampler {
 public:
  // A group is abandoned when it has had neither a member nor a commit for this long.
  static constexpr int64_t kAbandonedMs = int64_t{3600} * 1000;

  GroupSampler(size_t max_offsets, size_t max_name_bytes, GroupsSample& sample)
      : max_offsets_(max_offsets), max_name_bytes_(max_name_bytes), sample_(sample) {}

  // Returns whether the sample is complete. Groups may come and go between two calls.
  bool take_some(BrokerShard& here, WorkStep& step);

 private:
  struct Reading {
    int64_t active_ms = 0;
    std::vector<OffsetSample> offsets;
    uint64_t left_out = 0;
    std::optional<group::OffsetCursor> cursor = group::OffsetCursor{};  // It is empty after the last committed offset.
    std::optional<std::string> last_member;
    std::vector<std::pair<Uuid, int32_t>> assigned;  // These partitions of that member are still to be looked up.
    std::set<std::pair<Uuid, int32_t>> uncommitted;  // Two members can list the same partition.
  };

  void count(const group::Group& found);
  bool read_commits(const group::OffsetStore& store, WorkStep& step);
  bool read_members(const group::Group& found, const group::OffsetStore& store, const CatalogSnapshot& catalog,
                    WorkStep& step);
  bool add(std::string_view topic, int32_t partition, std::optional<int64_t> offset);
  void finish(const group::Group& found, WorkStep& step);
  void leave_out(const GroupRank& rank, size_t offsets);

  const size_t max_offsets_;
  const size_t max_name_bytes_;
  GroupsSample& sample_;
  size_t offsets_ = 0;
  std::optional<int64_t> now_ms_;
  int32_t coordinator_ = 0;
  std::optional<std::string> group_;  // This is the last group that was counted.
  std::optional<Reading> reading_;    // It is set while the offsets of that group are incomplete.
};

}  // namespace pelton::broker
