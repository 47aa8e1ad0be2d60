// The base of a consumer, share or streams group: its epochs, its members and their targets.
//
// The GroupMap owns it, on one shard. The setters are called only by the replay of records. They accept records in any
// order, because compaction removes some of them.
//
// `Traits` names the classes and record keys of one group type, and encodes its targets. kExclusive is true if a
// partition or task has one owner. Only then do members revoke, and only then can they be static.
//
// A type adds its memory charge to ModernMember, its states and its index of owners to ModernGroup, and its assignor to
// TargetJob. To ModernProtocol, it adds the order of a heartbeat's steps, the causes of a new epoch, and
// reconciliation. Consumer and share groups add regular expressions or share state to SubscribingGroup. The request
// handlers of all types share PendingHeartbeat and DescribeWalk in broker/api/group.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/modern/member.h"
#include "broker/coordinator/modern/protocol_helpers.h"
#include "broker/core/shard/lifetime.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker::modern {

// The state of a group that is not stored. Each type extends it, and heartbeats rebuild it after a load.
struct TransientState {
  bool hash_is_stale = true;                   // The group's topics may have changed since the hash was computed.
  bool assigning = false;                      // A worker thread is computing the target.
  uint64_t assign_after_ns = 0;                // It delays the next attempt after a target was too large to be stored.
  std::optional<uint64_t> rebalance_began_ns;  // It is set until the completion of a rebalance is logged.
  std::optional<Lifetime> lifetime;            // It guards the results of worker jobs, which can outlive the group.
};

// Reads the members of one group in several steps. Destroying the group unlinks its readers.
class MemberReader : public ListHook<MemberReader> {
 public:
  // The metadata, the assignment or the target of this member id is about to change. The member may not exist yet.
  virtual void before_change(std::string_view member_id) = 0;

 protected:
  ~MemberReader() = default;
};

template <class Traits>
class ModernGroup : public group::Group {
 public:
  using Member = typename Traits::Member;
  using Members = std::map<std::string_view, std::unique_ptr<Member>>;
  using SharedTarget = std::shared_ptr<const typename Traits::Target>;

  static constexpr group::GroupType kType = Traits::kType;
  static constexpr int32_t kInitialEpoch = 1;

  ModernGroup(std::string group_id, Listener<Traits>& listener, MemoryGauge& memory)
      : group::Group(kType, std::move(group_id)), listener_(listener), memory_(memory), charge_(memory) {
    charge_.attribute_to(id());
    charge_.set(sizeof(typename Traits::Group) + 2 * id().size() + kNodeBytes);
  }

  int32_t epoch() const { return epoch_; }
  int64_t metadata_hash() const { return metadata_hash_; }
  int32_t target_epoch() const { return target_epoch_; }
  int64_t target_timestamp_ms() const { return target_timestamp_ms_; }
  const Members& members() const { return members_; }  // These are sorted by id.
  const TextMap<SharedTarget>& targets() const { return targets_; }

  Member* find(std::string_view member_id) const {
    auto found = members_by_id_.find(member_id);
    return found == members_by_id_.end() ? nullptr : found->second;
  }

  Member* find_static(std::string_view instance_id) const {
    auto found = members_by_instance_.find(instance_id);
    return found == members_by_instance_.end() ? nullptr : found->second;
  }

  const SharedTarget& target_of(std::string_view member_id) const {
    auto found = targets_.find(member_id);
    return found == targets_.end() ? Traits::kEmptyTarget : found->second;
  }

  // The reader must unlink itself before it leaves the shard.
  void add_reader(MemberReader& reader) { readers_.push_back(reader); }

  // --- group::Group ---
  std::string_view listed_protocol_type() const override { return group::to_string(kType); }
  bool empty() const override { return members_.empty(); }
  size_t member_count() const override { return members_.size(); }
  proto::ErrorCode validate_offset_delete() const override { return proto::ErrorCode::kNone; }
  std::optional<group::OffsetRetention> offset_retention() const override { return group::OffsetRetention{}; }

  std::optional<std::string_view> next_member_id(std::optional<std::string_view> after) const override {
    auto found = after ? members_.upper_bound(*after) : members_.begin();
    if (found == members_.end()) return std::nullopt;
    return found->first;
  }

  // An older epoch passes here, and validate_partition_commit() decides.
  proto::ErrorCode validate_offset_commit(const group::Committer& committer) const override {
    using proto::ErrorCode;
    constexpr int16_t kCommitWithMemberEpochFrom = 9;
    const auto& [member_id, instance_id, sent_epoch, version, transactional] = committer;
    // Administrators and consumers with a manual assignment may commit to an empty group.
    if (sent_epoch < 0 && members_.empty()) return ErrorCode::kNone;
    // TxnOffsetCommit before version 3 cannot name a member.
    if (transactional && sent_epoch == -1 && member_id.empty() && !instance_id) return ErrorCode::kNone;
    const Member* member = find(member_id);
    if (member == nullptr) return ErrorCode::kUnknownMemberId;
    if (!transactional && !member->is_classic() && version < kCommitWithMemberEpochFrom)
      return ErrorCode::kUnsupportedVersion;
    return sent_epoch > member->current.epoch ? stale_epoch_error(*member) : ErrorCode::kNone;
  }

  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const override {
    if (!member_id && epoch < 0) return proto::ErrorCode::kNone;
    const Member* member = member_id ? find(*member_id) : nullptr;
    if (member == nullptr) return proto::ErrorCode::kUnknownMemberId;
    return epoch == member->current.epoch ? proto::ErrorCode::kNone : stale_epoch_error(*member);
  }

  // --- Replay ---
  void set_epoch(int32_t epoch, int64_t metadata_hash) {
    epoch_ = epoch;
    metadata_hash_ = metadata_hash;
  }

  void set_target_epoch(int32_t epoch, int64_t timestamp_ms) {
    target_epoch_ = epoch;
    target_timestamp_ms_ = timestamp_ms;
  }

  void set_member_metadata(std::string_view member_id, typename Traits::Metadata metadata) {
    notify_readers(member_id);
    Member& member = find_or_add(member_id);
    track_metadata(member, false);
    member.metadata = std::move(metadata);
    track_metadata(member, true);
    metadata_changed(member);
    member.update_charge();
  }

  void set_current(std::string_view member_id, typename Traits::Current current) {
    notify_readers(member_id);
    Member& member = find_or_add(member_id);
    track_current(member, false);
    member.current = std::move(current);
    track_current(member, true);
    member.update_charge();
  }

  void set_target(std::string_view member_id, SharedTarget target) {
    remove_target(member_id);
    add_bytes(target_bytes(member_id, target), 0);
    targets_.emplace(member_id, std::move(target));
  }

  void remove_target(std::string_view member_id) {
    notify_readers(member_id);
    auto found = targets_.find(member_id);
    if (found == targets_.end()) return;
    add_bytes(0, target_bytes(member_id, found->second));
    targets_.erase(found);
  }

  void remove_member(std::string_view member_id) {
    notify_readers(member_id);
    auto found = members_.find(member_id);
    if (found == members_.end()) return;
    Member& member = *found->second;
    track_metadata(member, false);
    track_current(member, false);
    before_remove(member);
    members_by_id_.erase(member.id);
    members_.erase(found);
  }

 protected:
  // These keep the indexes of a type. They are called without `add` before a change, and with it afterwards.
  virtual void index_metadata(const Member&, bool /*add*/) {}
  virtual void index_current(const Member&, bool /*add*/) {}
  // It is also called for a new member, whose metadata is still empty.
  virtual void metadata_changed(Member&) {}
  virtual void before_remove(Member& member) = 0;
  virtual size_t bytes_of(const typename Traits::Target& target) const = 0;

  typename Traits::Group& self() { return static_cast<typename Traits::Group&>(*this); }
  void add_bytes(size_t added, size_t removed) { charge_.set(charge_.bytes() + added - removed); }

  bool all_members_reached_target() const {
    auto stable = stable_members_by_epoch_.find(target_epoch_);
    return stable != stable_members_by_epoch_.end() && stable->second == members_.size();
  }

  static proto::ErrorCode stale_epoch_error(const Member& member) {
    return member.is_classic() ? proto::ErrorCode::kIllegalGeneration : proto::ErrorCode::kStaleMemberEpoch;
  }

  Listener<Traits>& listener_;
  MemoryGauge& memory_;

 private:
  void notify_readers(std::string_view member_id) {
    for (MemberReader& reader : readers_) reader.before_change(member_id);
  }

  Member& find_or_add(std::string_view member_id) {
    if (Member* found = find(member_id)) return *found;
    auto owner = std::make_unique<Member>(self(), std::string(member_id), listener_, memory_);
    Member& member = *owner;
    members_.emplace(member.id, std::move(owner));
    members_by_id_.emplace(member.id, &member);
    track_current(member, true);
    metadata_changed(member);
    return member;
  }

  void track_metadata(Member& member, bool add) {
    if constexpr (Traits::kExclusive) {
      const std::optional<std::string>& instance_id = member.metadata.instance_id;
      if (instance_id && add) members_by_instance_[*instance_id] = &member;
      if (instance_id && !add && find_static(*instance_id) == &member) members_by_instance_.erase(*instance_id);
    }
    index_metadata(member, add);
  }

  void track_current(const Member& member, bool add) {
    if constexpr (Traits::kExclusive) {
      if (member.current.is_stable()) adjust_count(stable_members_by_epoch_, member.current.epoch, add);
    }
    index_current(member, add);
  }

  size_t target_bytes(std::string_view member_id, const SharedTarget& target) const {
    return 2 * kNodeBytes + member_id.size() + (target ? bytes_of(*target) : 0);
  }

  MemoryCharge charge_;
  int32_t epoch_ = kInitialEpoch;
  int64_t metadata_hash_ = 0;
  int32_t target_epoch_ = kInitialEpoch;
  int64_t target_timestamp_ms_ = 0;
  Members members_;
  std::unordered_map<std::string_view, Member*> members_by_id_;
  TextMap<Member*> members_by_instance_;
  TextMap<SharedTarget> targets_;
  std::map<int32_t, size_t> stable_members_by_epoch_;
  IntrusiveList<MemberReader, MemberReader> readers_;
};

}  // namespace pelton::broker::modern
