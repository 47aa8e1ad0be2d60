// The state of one consumer group (KIP-848), with the indexes that keep a heartbeat independent of the group's size.
//
// The GroupMap owns it. The setters are called only by the replay of records. They accept records in any order,
// because compaction removes some of them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/consumer/member.h"
#include "broker/coordinator/consumer/protocol_helpers.h"
#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::consumer_group {

// It counts the users of each name. A count is never zero.
using NameCounts = std::map<std::string, size_t, std::less<>>;

enum class GroupState : uint8_t { kEmpty, kAssigning, kReconciling, kStable };
// Returns the name that Kafka's responses use.
std::string_view name_of(GroupState state);

// The content of a ConsumerGroupRegularExpression record.
struct ResolvedRegex {
  std::vector<std::string> topics;  // These are sorted and unique.
  int64_t version = 0;              // It is the metadata offset at which the expression was resolved.
  int64_t timestamp_ms = 0;
};

// The result of checking the sender of an OffsetCommit or a TxnOffsetCommit.
struct CommitCheck {
  // Returns the error that fails the whole commit because of this partition. Call it for every partition.
  proto::ErrorCode check_partition(Uuid topic_id, int32_t partition) const;

  proto::ErrorCode error = proto::ErrorCode::kNone;
  const Member* stale_member = nullptr;  // It is set if the commit has an older epoch than the member.
  int32_t epoch = 0;
};

class GroupListener : public TimeoutListener {
 public:
  // Reports that the group has gained its first, or lost its last, subscription to the topic.
  virtual void subscription_changed(Group& group, const std::string& topic, bool subscribed) = 0;

 protected:
  ~GroupListener() = default;
};

class Group final : public group::Group {
 public:
  using Members = std::map<std::string_view, std::unique_ptr<Member>>;
  using Regexes = std::map<std::string, ResolvedRegex, std::less<>>;

  static constexpr group::GroupType kType = group::GroupType::kConsumer;
  static constexpr int32_t kInitialEpoch = 1;
  // The approximate memory of one partition in the target, in a member's assignment and in the index of owners.
  static constexpr size_t kPartitionBytes = 12 + kNodeBytes;
  // The approximate memory of one subscribed topic in the indexes, without its name.
  static constexpr size_t kTopicBytes = 4 * kNodeBytes;

  Group(std::string id, GroupListener& listener, MemoryGauge& memory);

  int32_t epoch() const { return epoch_; }
  int64_t metadata_hash() const { return metadata_hash_; }
  int32_t target_epoch() const { return target_epoch_; }
  int64_t target_timestamp_ms() const { return target_timestamp_ms_; }
  GroupState state() const;

  bool empty() const override { return members_.empty(); }
  const Members& members() const { return members_; }  // These are sorted by id.
  Member* find(std::string_view member_id) const;
  Member* find_static(std::string_view instance_id) const;
  // Returns a null pointer for an empty target.
  const assignor::SharedAssignment& target_of(std::string_view member_id) const;
  const TextMap<assignor::SharedAssignment>& targets() const { return targets_; }
  // Returns true if a member has the partition assigned or has not yet confirmed its revocation.
  bool is_owned(Uuid topic_id, int32_t partition) const;
  // Returns true if another member still owns a partition of this member's target.
  bool waits_for_unreleased_partition(const Member& member) const;

  // It includes the topics that regular expressions resolve to.
  const NameCounts& subscribed_topics() const { return topics_; }
  bool subscribed_to(std::string_view topic) const override { return topics_.contains(topic); }
  bool is_subscribed(const MemberMetadata& member, std::string_view topic) const;
  // Returns the number of members that have this subscription.
  size_t subscriber_count(const SharedSubscription& subscription) const;
  const NameCounts& subscribed_regexes() const { return regex_counts_; }
  const Regexes& resolved_regexes() const { return regexes_; }
  // Returns the assignor that most members request.
  std::optional<std::string_view> preferred_assignor() const;
  // Returns the preferred assignor after one member has changed its request from `before` to `after`.
  std::optional<std::string> preferred_assignor_after(const std::optional<std::string>& before,
                                                      const std::optional<std::string>& after) const;

  size_t classic_member_count() const { return classic_members_; }
  const NameCounts& classic_protocols() const { return classic_protocols_; }

  CommitCheck check_commit(const group::Committer& committer) const;

  // --- group::Group ---
  group::GroupStatus status() const override { return {kType, name_of(state())}; }
  std::string_view listed_protocol_type() const override { return group::kConsumerProtocolType; }
  size_t member_count() const override { return members_.size(); }
  std::optional<std::string_view> next_member_id(std::optional<std::string_view> after) const override;
  group::MemberView view_member(std::string_view member_id) const override;
  proto::ErrorCode validate_offset_commit(const group::Committer& committer) const override;
  proto::ErrorCode validate_partition_commit(const group::Committer& committer, Uuid topic_id,
                                             int32_t partition) const override;
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const override;
  proto::ErrorCode validate_offset_delete() const override { return proto::ErrorCode::kNone; }
  std::optional<group::OffsetRetention> offset_retention() const override { return group::OffsetRetention{}; }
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
  void set_regex(std::string_view regex, std::optional<ResolvedRegex> resolved);

  // State that is not stored. It is rebuilt by the first heartbeat after a load.
  struct Transient {
    uint64_t incarnation = 0;          // It tells this group from an earlier one with the same id.
    bool hash_is_stale = true;         // The subscribed topics may have changed since the hash was computed.
    bool has_legacy_metadata = false;  // The log has a ConsumerGroupPartitionMetadata record of Kafka 4.0.
    bool assigning = false;            // A worker thread is computing the target.
    bool resolving = false;            // A worker thread is resolving the regular expressions.
    uint64_t resolved_topics = 0;      // It identifies the set of topics that the last resolution saw.
    uint64_t resolved_ns = 0;          // It is the start of the last resolution.
    uint64_t resolve_after_ns = 0;     // It is the earliest start of the next resolution.
    uint64_t assign_after_ns = 0;      // It delays the next attempt after a target was too large to be stored.
    std::optional<uint64_t> rebalance_began_ns;  // It is set until the completion of a rebalance is logged.
  };
  Transient transient;

 private:
  struct PartitionKey {
    Uuid topic_id;
    int32_t partition;
    friend bool operator==(const PartitionKey&, const PartitionKey&) = default;
  };
  struct PartitionHash {
    size_t operator()(const PartitionKey& key) const noexcept {
      return std::hash<Uuid>{}(key.topic_id) + static_cast<size_t>(key.partition);
    }
  };

  struct SubscriptionOrder {
    bool operator()(const SharedSubscription& left, const SharedSubscription& right) const { return *left < *right; }
  };

  Member& find_or_add(std::string_view member_id);
  void count_metadata(Member& member, bool add);
  void subscribe(Member& member);
  void release(const SharedSubscription& subscription);
  void count_subscription(const Subscription& subscription, bool add);
  void count_current(const CurrentAssignment& current, bool add);
  void count_topic(const std::string& topic, bool add);
  void update_charge(Member& member);
  void add_bytes(size_t added, size_t removed) { charge_.set(charge_.bytes() + added - removed); }

  GroupListener& listener_;
  MemoryGauge& memory_;
  MemoryCharge charge_;
  int32_t epoch_ = kInitialEpoch;
  int64_t metadata_hash_ = 0;
  int32_t target_epoch_ = kInitialEpoch;
  int64_t target_timestamp_ms_ = 0;
  Members members_;
  std::unordered_map<std::string_view, Member*> members_by_id_;
  TextMap<Member*> members_by_instance_;
  TextMap<assignor::SharedAssignment> targets_;
  // It counts owners, because a partition can have two for a moment during the replay of a compacted log.
  std::unordered_map<PartitionKey, uint32_t, PartitionHash> owners_;
  std::map<int32_t, size_t> stable_members_by_epoch_;
  std::map<SharedSubscription, size_t, SubscriptionOrder> subscriptions_;  // It counts the members of each.
  NameCounts topics_;  // It counts the distinct subscriptions and the resolved expressions that contain each topic.
  NameCounts regex_counts_;
  NameCounts assignors_;
  NameCounts classic_protocols_;
  size_t classic_members_ = 0;
  Regexes regexes_;
};

}  // namespace pelton::broker::consumer_group
