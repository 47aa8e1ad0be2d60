// OffsetStore: the committed offsets of the groups of one coordinator partition, and those of
// transactions that have not ended. Changed only by replaying records.
//
// Owner: the group coordinator, on its shard.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "broker/coordinator/runtime/memory_gauge.h"
#include "reactor/base/uuid.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

struct CommittedOffset {
  int64_t offset = -1;
  int32_t leader_epoch = -1;
  std::string metadata;
  int64_t commit_timestamp = -1;
  std::optional<int64_t> expire_timestamp;  // given by old clients
  Uuid topic_id;                            // zero: not known
  int64_t record_offset = -1;               // of the record in the log
};

using PartitionOffsets = std::map<int32_t, CommittedOffset>;
struct TopicOffsets : std::map<std::string, PartitionOffsets, std::less<>> {
  size_t bytes = 0;  // The store has charged this much to the group.
};
using GroupOffsets = std::map<std::string, TopicOffsets, std::less<>>;

// A position among the offsets of one group. The default is before all of them.
struct OffsetCursor {
  std::string topic;
  int32_t partition = INT32_MIN;
};

// Frees the offsets until `step` must yield. Returns true when none is left.
bool free_offsets(GroupOffsets& offsets, WorkStep& step);

class OffsetStore {
 public:
  explicit OffsetStore(MemoryGauge& memory) : memory_(memory), index_charge_(memory) {}
  ~OffsetStore();
  OffsetStore(const OffsetStore&) = delete;
  OffsetStore& operator=(const OffsetStore&) = delete;

  void put(std::string_view group, std::string_view topic, int32_t partition,
           CommittedOffset offset);
  // An offset of an open transaction.
  void put_pending(int64_t producer_id, std::string_view group, std::string_view topic,
                   int32_t partition, CommittedOffset offset);
  void remove(std::string_view group, std::string_view topic, int32_t partition);
  void end_transaction(int64_t producer_id, bool committed);

  const CommittedOffset* find(std::string_view group, std::string_view topic,
                              int32_t partition) const;
  // nullptr when the group has none.
  const TopicOffsets* find(std::string_view group) const;
  const GroupOffsets& all() const { return offsets_; }
  // Calls visit(topic, partition, offset) for the group's offsets in order, from `from` on, until it returns false.
  // Returns true if it has visited all of them.
  template <class Visit>
  bool visit_from(std::string_view group, const OffsetCursor& from, Visit&& visit) const {
    const TopicOffsets* topics = find(group);
    if (topics == nullptr) return true;
    for (auto topic = topics->lower_bound(from.topic); topic != topics->end(); ++topic) {
      const auto& [name, partitions] = *topic;
      auto at = name == from.topic ? partitions.lower_bound(from.partition) : partitions.begin();
      for (; at != partitions.end(); ++at) {
        if (!visit(std::string_view(name), at->first, at->second)) return false;
      }
    }
    return true;
  }
  // Takes the offsets out of a store that is about to be destroyed.
  GroupOffsets release();
  bool has_pending(std::string_view group, std::string_view topic, int32_t partition) const;
  bool has_pending(std::string_view group) const;
  // Returns null if the producer's transaction has no offsets here.
  const GroupOffsets* pending_of(int64_t producer_id) const {
    auto found = pending_.find(producer_id);
    return found == pending_.end() ? nullptr : &found->second;
  }
  // Returns whether any group has a committed or pending offset for the topic.
  bool has_topic(std::string_view topic) const { return topic_uses_.contains(topic); }
  // visit(const TopicOffsets&) for each open transaction's offsets of the group.
  template <class Visit>
  void for_each_pending(std::string_view group, Visit&& visit) const {
    for (int64_t producer_id : producers_of(group)) visit(pending_.at(producer_id).find(group)->second);
  }
  // What another offset takes in memory, about, in a topic and a group that have some.
  static size_t bytes_of(const CommittedOffset& offset);

 private:
  // The views refer to the keys in pending_.
  struct PendingKey {
    std::string_view group;
    std::string_view topic;
    int32_t partition = INT32_MIN;
    int64_t producer_id = INT64_MIN;

    friend auto operator<=>(const PendingKey&, const PendingKey&) = default;
  };
  static constexpr size_t kPendingKeyBytes = kNodeBytes + sizeof(PendingKey);

  std::set<int64_t> producers_of(std::string_view group) const;
  // Returns the end of the index if no transaction has an offset for the partition.
  std::set<PendingKey>::const_iterator first_pending(std::string_view group, std::string_view topic,
                                                     int32_t partition) const;
  void put_into(GroupOffsets& offsets, std::string_view group, std::string_view topic,
                int32_t partition, CommittedOffset offset);
  void erase_from(GroupOffsets& offsets, std::string_view group, std::string_view topic,
                  int32_t partition);
  void add_topic_use(std::string_view topic);
  void remove_topic_use(std::string_view topic);
  void recharge(GroupOffsets::value_type& group, size_t bytes);
  void add_index_bytes(size_t bytes) { index_charge_.set(index_charge_.bytes() + bytes); }
  void take_off_index_bytes(size_t bytes) { index_charge_.set(index_charge_.bytes() - bytes); }

  MemoryGauge& memory_;
  MemoryCharge index_charge_;  // It covers pending_index_ and topic_uses_.
  GroupOffsets offsets_;
  std::map<int64_t, GroupOffsets> pending_;  // by producer id
  std::set<PendingKey> pending_index_;       // It has one entry for each offset in pending_.
  std::map<std::string, size_t, std::less<>> topic_uses_;  // It counts the entries of all TopicOffsets maps.
};

}  // namespace pelton::broker::group
