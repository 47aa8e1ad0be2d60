#include "broker/coordinator/group/group.h"

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/classic/embedded_protocol.h"
#include "broker/coordinator/classic/group_records.h"
#include "broker/coordinator/consumer/group.h"
#include "broker/coordinator/consumer/records.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

consumer_group::CommitCheck check_committer(const consumer_group::Group& group, const Committer& committer) {
  return group.check_commit(committer.member_id, committer.instance_id, committer.generation, committer.transactional,
                            committer.version);
}

}  // namespace

std::string_view to_string(GroupType type) { return type == GroupType::kClassic ? "classic" : "consumer"; }

std::span<const GroupStatus> all_group_statuses() {
  using ConsumerState = consumer_group::GroupState;
  static const GroupStatus statuses[] = {
      {GroupType::kClassic, to_string(GroupState::kEmpty)},
      {GroupType::kClassic, to_string(GroupState::kPreparingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kCompletingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kStable)},
      {GroupType::kConsumer, name_of(ConsumerState::kEmpty)},
      {GroupType::kConsumer, name_of(ConsumerState::kAssigning)},
      {GroupType::kConsumer, name_of(ConsumerState::kReconciling)},
      {GroupType::kConsumer, name_of(ConsumerState::kStable)},
  };
  return statuses;
}

const std::string& Group::id() const { return classic_ != nullptr ? classic_->id() : consumer_->id(); }

GroupStatus Group::status() const {
  if (classic_ != nullptr) return {GroupType::kClassic, to_string(classic_->state())};
  return {GroupType::kConsumer, name_of(consumer_->state())};
}

std::string_view Group::protocol_type() const {
  if (classic_ == nullptr) return kConsumerProtocolType;
  return classic_->protocol_type() ? std::string_view(*classic_->protocol_type()) : std::string_view();
}

size_t Group::member_count() const {
  return classic_ != nullptr ? classic_->members().size() : consumer_->members().size();
}

bool Group::empty() const { return classic_ != nullptr ? classic_->is(GroupState::kEmpty) : consumer_->empty(); }

bool Group::expects_member() const { return classic_ != nullptr && classic_->pending_count() > 0; }

ErrorCode Group::validate_offset_commit(const Committer& committer) const {
  if (classic_ == nullptr) return check_committer(*consumer_, committer).error;
  return classic_->validate_offset_commit(committer.member_id, committer.instance_id, committer.generation,
                                          committer.transactional);
}

ErrorCode Group::validate_offset_commit(const Committer& committer, Uuid topic_id, int32_t partition) const {
  if (classic_ != nullptr) return ErrorCode::kNone;
  return check_committer(*consumer_, committer).check_partition(topic_id, partition);
}

ErrorCode Group::validate_offset_fetch(std::optional<std::string_view> member_id, int32_t member_epoch) const {
  return classic_ != nullptr ? ErrorCode::kNone : consumer_->check_fetch(member_id, member_epoch);
}

ErrorCode Group::validate_offset_delete() const {
  // The topics that members of other protocol types read are unknown.
  return empty() || protocol_type() == kConsumerProtocolType ? ErrorCode::kNone : ErrorCode::kNonEmptyGroup;
}

bool Group::subscribed_to(std::string_view topic) const {
  return classic_ != nullptr ? classic_->subscribed_to(topic) : consumer_->is_subscribed(topic);
}

std::optional<OffsetRetention> Group::offset_retention() const {
  // Consumer groups, and classic groups that have only ever stored offsets, count from each commit.
  if (classic_ == nullptr || !classic_->protocol_type()) return OffsetRetention{};
  if (classic_->is(GroupState::kEmpty)) return OffsetRetention{classic_->state_timestamp()};
  if (classic_->is(GroupState::kStable) && classic_->subscribed_topics()) return OffsetRetention{};
  return std::nullopt;
}

void Group::add_tombstones(coordinator::RecordBuffer& records) const {
  if (classic_ != nullptr) {
    add_group_tombstone(records, classic_->id());
  } else {
    consumer_group::add_group_tombstones(records, *consumer_);
  }
}

}  // namespace pelton::broker::group
