// The state of one consumer group (KIP-848), with the indexes that keep a heartbeat independent of the group's size.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/consumer/member.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::consumer_group {

enum class GroupState : uint8_t { kEmpty, kAssigning, kReconciling, kStable };
// Returns the name that Kafka's responses use.
std::string_view name_of(GroupState state);

// The content of a ConsumerGroupRegularExpression record.
struct ResolvedRegex {
  std::vector<std::string> topics;  // These are sorted and unique.
  int64_t version = 0;              // It is the metadata offset at which the expression was resolved.
  int64_t timestamp_ms = 0;
};

class Group final : public modern::SubscribingGroup<Traits> {
 public:
  using Regexes = std::map<std::string, ResolvedRegex, std::less<>>;

  // The approximate memory of one partition in the target, in a member's assignment and in the index of owners.
  static constexpr size_t kPartitionBytes = 12 + kNodeBytes;

  using SubscribingGroup::SubscribingGroup;

  GroupState state() const;
  bool rebalance_is_complete() const { return empty() || state() == GroupState::kStable; }

  // Returns true if a member has the partition assigned or has not yet confirmed its revocation.
  bool is_owned(Uuid topic_id, int32_t partition) const;
  // Returns true if another member still owns a partition of this member's target.
  bool waits_for_unreleased_partition(const Member& member) const;

  bool is_subscribed(const MemberMetadata& member, std::string_view topic) const;
  const NameCounts& subscribed_regexes() const { return regex_counts_; }
  const Regexes& resolved_regexes() const { return regexes_; }
  // Returns the assignor that most members request.
  std::optional<std::string_view> preferred_assignor() const;
  // Returns the preferred assignor after one member has changed its request from `before` to `after`.
  std::optional<std::string> preferred_assignor_after(const std::optional<std::string>& before,
                                                      const std::optional<std::string>& after) const;

  size_t classic_member_count() const { return classic_members_; }
  const NameCounts& classic_protocols() const { return classic_protocols_; }

  // --- group::Group ---
  group::GroupStatus status() const override { return {kType, name_of(state())}; }
  proto::ErrorCode validate_partition_commit(const group::Committer& committer, Uuid topic_id,
                                             int32_t partition) const override;
  void add_tombstones(coordinator::RecordBuffer& records) const override;

  // --- Replay ---
  void set_regex(std::string_view regex, std::optional<ResolvedRegex> resolved);

  // State that is not stored. It is rebuilt by the first heartbeat after a load.
  struct Transient : modern::TransientState {
    bool has_legacy_metadata = false;  // The log has a ConsumerGroupPartitionMetadata record of Kafka 4.0.
    bool resolving = false;            // A worker thread is resolving the regular expressions.
    uint64_t resolved_topics = 0;      // It identifies the set of topics that the last resolution saw.
    uint64_t resolved_ns = 0;          // It is the start of the last resolution.
    uint64_t resolve_after_ns = 0;     // It is the earliest start of the next resolution.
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

  void index_metadata(const Member& member, bool add) override;
  void index_current(const Member& member, bool add) override;

  // It counts owners, because a partition can have two for a moment during the replay of a compacted log.
  std::unordered_map<PartitionKey, uint32_t, PartitionHash> owners_;
  NameCounts regex_counts_;
  NameCounts assignors_;
  NameCounts classic_protocols_;
  size_t classic_members_ = 0;
  Regexes regexes_;
};

}  // namespace pelton::broker::consumer_group
