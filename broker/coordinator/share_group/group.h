// The state of one share group (KIP-932) and its members.
//
// The GroupMap owns it, on one shard. The setters are called only by the replay of records. They accept records in any
// order, because compaction removes some of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/share_group/state_partitions.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker::share_group {

// Returns the names that Kafka's responses use for the states of a share group.
std::span<const std::string_view> all_states();

// The names are sorted and unique.
using TopicNames = std::vector<std::string>;

// The content of a ShareGroupMemberMetadata record.
struct MemberMetadata {
  size_t memory_bytes() const;
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;

  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  TopicNames topic_names;
};

// The content of a ShareGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = -1;
  assignor::Assignment assigned;
};

class Group;
class Member;

class GroupListener {
 public:
  // The call may destroy the member.
  virtual void session_expired(Member& member) = 0;
  // Reports that the group has gained its first, or lost its last, subscription to the topic.
  virtual void subscription_changed(Group& group, const std::string& topic, bool subscribed) = 0;

 protected:
  ~GroupListener() = default;
};

class Member {
 public:
  Member(Group& its_group, std::string its_id, GroupListener& listener, MemoryGauge& memory)
      : group(its_group), id(std::move(its_id)), charge(memory), listener_(listener) {}

  Group& group;
  const std::string id;
  MemberMetadata metadata;
  const TopicNames* subscription = nullptr;  // Members with equal subscriptions have the same pointer.
  CurrentAssignment current;
  MemoryCharge charge;
  Timer session = Timer::bind<&Member::expire>(this);

 private:
  void expire() { listener_.session_expired(*this); }

  GroupListener& listener_;
};

class Group final : public group::Group {
 public:
  using Members = std::map<std::string_view, std::unique_ptr<Member>>;
  using Targets = std::map<std::string, assignor::SharedAssignment, std::less<>>;
  using TopicCounts = std::map<std::string, size_t, std::less<>>;

  static constexpr group::GroupType kType = group::GroupType::kShare;
  static constexpr int32_t kInitialEpoch = 1;
  // The approximate memory of one partition in the state partitions, a target and an assignment.
  static constexpr size_t kPartitionBytes = 3 * sizeof(int32_t);
  // The approximate memory of one topic in the indexes, without its name.
  static constexpr size_t kTopicBytes = 4 * kNodeBytes;

  Group(std::string id, GroupListener& listener, MemoryGauge& memory);

  int32_t epoch() const { return epoch_; }
  int32_t next_epoch() const;
  int64_t metadata_hash() const { return metadata_hash_; }
  int32_t target_epoch() const { return target_epoch_; }
  int64_t target_timestamp_ms() const { return target_timestamp_ms_; }

  const Members& members() const { return members_; }
  Member* find(std::string_view member_id) const;
  const Targets& targets() const { return targets_; }
  // Returns a null pointer for an empty target.
  assignor::SharedAssignment target_of(std::string_view member_id) const;
  // It counts the distinct subscriptions that contain each topic.
  const TopicCounts& subscribed_topics() const { return topics_; }
  const StatePartitions& state_partitions() const { return state_partitions_; }

  // --- group::Group ---
  group::GroupStatus status() const override;
  std::string_view listed_protocol_type() const override { return "share"; }
  bool empty() const override { return members_.empty(); }
  size_t member_count() const override { return members_.size(); }
  std::optional<std::string_view> next_member_id(std::optional<std::string_view> after) const override;
  group::MemberView view_member(std::string_view member_id) const override;
  // A share group has no committed offsets. OffsetFetch finds none, and the other requests do not find the group.
  proto::ErrorCode validate_offset_commit(const group::Committer&) const override { return kNoOffsets; }
  proto::ErrorCode validate_partition_commit(const group::Committer&, Uuid, int32_t) const override {
    return kNoOffsets;
  }
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view>, int32_t) const override { return {}; }
  proto::ErrorCode validate_offset_delete() const override { return kNoOffsets; }
  bool subscribed_to(std::string_view topic) const override { return topics_.contains(topic); }
  std::optional<group::OffsetRetention> offset_retention() const override { return std::nullopt; }
  void add_tombstones(coordinator::RecordBuffer& records) const override;
  void before_erase() override;

  // --- Replay ---
  void set_epoch(int32_t epoch, int64_t metadata_hash);
  void set_target_epoch(int32_t epoch, int64_t timestamp_ms);
  void set_metadata(std::string_view member_id, MemberMetadata metadata);
  void set_current(std::string_view member_id, CurrentAssignment current);
  void set_target(std::string_view member_id, assignor::SharedAssignment target);
  void remove_target(std::string_view member_id);
  void remove_member(std::string_view member_id);
  void set_state_partitions(StatePartitions partitions);

  // This state is not stored. The first heartbeat after a load rebuilds it.
  struct Transient {
    bool hash_is_stale = true;        // The subscribed topics may have changed since the hash was computed.
    bool may_lack_state = true;       // A subscribed partition may not be initialized.
    bool may_have_unassigned = true;  // An initialized partition of a subscribed topic may be missing from the target.
    bool skip_interval = false;       // The next target does not wait for the assignment interval.
    uint64_t assignor_job = 0;        // It identifies the target that a worker thread is computing, if it is not 0.
    uint64_t assign_after_ns = 0;     // It delays the next attempt after a target was too large to be stored.
    uint64_t await_state_until_ns = 0;  // Until then, the next target waits for an initialization that is in flight.
    uint64_t initialize_after_ns = 0;   // It delays the next attempt after an initialization has failed.
    int32_t initialize_backoff_ms = 0;
    // It has the partition count of each topic whose first initialization is incomplete. A load does not rebuild it.
    std::map<Uuid, size_t> first_partition_counts;
    std::optional<uint64_t> rebalance_began_ns;  // It is set until the completion of a rebalance is logged.
  };
  Transient transient;

 private:
  static constexpr proto::ErrorCode kNoOffsets = proto::ErrorCode::kGroupIdNotFound;

  Member& find_or_add(std::string_view member_id);
  const TopicNames* subscribe(const TopicNames& names);
  void release(const TopicNames& names);
  void add_bytes(size_t added, size_t removed) { charge_.set(charge_.bytes() + added - removed); }

  GroupListener& listener_;
  MemoryGauge& memory_;
  MemoryCharge charge_;
  int32_t epoch_ = kInitialEpoch;
  int64_t metadata_hash_ = 0;
  int32_t target_epoch_ = kInitialEpoch;
  int64_t target_timestamp_ms_ = 0;
  Members members_;
  Targets targets_;
  std::map<TopicNames, size_t> subscriptions_;  // It counts the members of each.
  TopicCounts topics_;
  StatePartitions state_partitions_;
};

}  // namespace pelton::broker::share_group
