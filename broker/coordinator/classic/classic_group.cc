#include "broker/coordinator/classic/classic_group.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/coordinator/classic/embedded_protocol.h"
#include "broker/coordinator/classic/group_records.h"
#include "reactor/base/check.h"

namespace pelton::broker::group {

using proto::ErrorCode;
using proto::JoinGroupResponse;
using proto::SyncGroupResponse;

std::string_view to_string(GroupState state) {
  switch (state) {
    case GroupState::kEmpty:
      return "Empty";
    case GroupState::kPreparingRebalance:
      return "PreparingRebalance";
    case GroupState::kCompletingRebalance:
      return "CompletingRebalance";
    case GroupState::kStable:
      return "Stable";
    case GroupState::kDead:
      return "Dead";
  }
  return "Unknown";
}

ClassicGroup::ClassicGroup(SessionOwner& sessions, MemoryGauge& memory, std::string id,
                           GroupState state, int64_t now_ms)
    : Group(kType, std::move(id)),
      sessions_(sessions),
      memory_(memory),
      state_(state),
      state_timestamp_(now_ms),
      charge_(memory) {
  constexpr size_t kTimers = 2 * sizeof(Timer) + 64;  // what its owner keeps beside it
  charge_.attribute_to(this->id());
  charge_.set(sizeof(ClassicGroup) + kTimers + kNodeBytes + 2 * this->id().size());
}

bool ClassicGroup::can_rebalance() const {
  return is(GroupState::kStable) || is(GroupState::kCompletingRebalance) || is(GroupState::kEmpty);
}

void ClassicGroup::transition_to(GroupState next, int64_t now_ms) {
  switch (next) {
    case GroupState::kEmpty:
      CHECK(is(GroupState::kPreparingRebalance));
      break;
    case GroupState::kPreparingRebalance:
      CHECK(can_rebalance());
      break;
    case GroupState::kCompletingRebalance:
      CHECK(is(GroupState::kPreparingRebalance));
      break;
    case GroupState::kStable:
      CHECK(is(GroupState::kCompletingRebalance));
      break;
    case GroupState::kDead:
      break;
  }
  previous_state_ = state_;
  state_ = next;
  state_timestamp_ = now_ms;
}

ClassicMember* ClassicGroup::member(std::string_view id) const {
  auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

void ClassicGroup::insert(std::unique_ptr<ClassicMember> member) {
  const std::string& id = member->id();
  auto [at, is_new] = members_.emplace(id, std::move(member));
  CHECK(is_new, "member ids are unique");
  by_id_.emplace(at->first, at->second.get());
}

void ClassicGroup::erase(const std::string& id) {
  by_id_.erase(id);
  members_.erase(id);
  // Room for members that have gone is charged to nobody.
  if (by_id_.size() < by_id_.bucket_count() / 8) by_id_.rehash(0);
}

ClassicMember* ClassicGroup::static_member(std::string_view instance_id) const {
  auto found = static_members_.find(instance_id);
  return found == static_members_.end() ? nullptr : member(found->second);
}

size_t ClassicGroup::supporters(std::string_view protocol) const {
  auto found = supporters_.find(protocol);
  return found == supporters_.end() ? 0 : found->second.members;
}

void ClassicGroup::count_protocols(const ClassicMember& member, int by) {
  for (const MemberProtocol& protocol : member.protocols) {
    Support& support = supporters_[protocol.name];
    support.members += static_cast<size_t>(by);
    if (&protocol == &member.protocols.front()) support.first_choices += static_cast<size_t>(by);
    if (support.members == 0) supporters_.erase(protocol.name);
  }
}

void ClassicGroup::count_rebalance_timeout(const ClassicMember& member, int by) {
  size_t& count = rebalance_timeouts_[member.rebalance_timeout_ms];
  count += static_cast<size_t>(by);
  if (count == 0) rebalance_timeouts_.erase(member.rebalance_timeout_ms);
}

ClassicMember& ClassicGroup::add(std::unique_ptr<ClassicMember> added, JoinWaiter* waiter) {
  ClassicMember& member = *added;
  if (members_.empty()) protocol_type_ = member.protocol_type;
  if (member.instance_id) static_members_.insert_or_assign(*member.instance_id, member.id());
  if (!leader_) leader_ = member.id();
  auto pending = pending_.find(member.id());
  if (pending != pending_.end()) pending_.erase(pending);
  insert(std::move(added));
  count_protocols(member, 1);
  count_rebalance_timeout(member, 1);
  member.count_memory();
  set_join_waiter(member, waiter);
  return member;
}

void ClassicGroup::remove(std::string_view id) {
  // `id` may be a view of what goes.
  const std::string removed(id);
  auto found = members_.find(removed);
  if (found != members_.end()) {
    ClassicMember& member = *found->second;
    answer_gone(member);
    set_owes_sync(member, false);
    count_protocols(member, -1);
    count_rebalance_timeout(member, -1);
    if (member.instance_id) static_members_.erase(*member.instance_id);
    erase(removed);
  }
  if (is_leader(removed)) {
    leader_.reset();
    if (!members_.empty()) leader_ = members_.begin()->first;
  }
  pending_.erase(removed);
}

// A client that is still there joins again.
void ClassicGroup::answer_gone(ClassicMember& member) {
  JoinGroupResponse join;
  join.error_code = proto::wire(ErrorCode::kUnknownMemberId);
  join.protocol_name = std::nullopt;
  answer_join(member, join);
  SyncGroupResponse sync;
  sync.error_code = proto::wire(ErrorCode::kUnknownMemberId);
  answer_sync(member, sync);
}

ClassicMember& ClassicGroup::replace_static(ClassicMember& old, std::string new_id) {
  CHECK(old.is_static());
  const std::string old_id = old.id();
  JoinGroupResponse fenced_join;
  fenced_join.member_id = old_id;
  fenced_join.error_code = proto::wire(ErrorCode::kFencedInstanceId);
  fenced_join.protocol_name = std::nullopt;
  answer_join(old, fenced_join);
  SyncGroupResponse fenced_sync;
  fenced_sync.error_code = proto::wire(ErrorCode::kFencedInstanceId);
  answer_sync(old, fenced_sync);

  auto added = std::make_unique<ClassicMember>(sessions_, memory_, id(), new_id);
  added->instance_id = old.instance_id;
  added->client_id = old.client_id;
  added->client_host = old.client_host;
  added->rebalance_timeout_ms = old.rebalance_timeout_ms;
  added->session_timeout_ms = old.session_timeout_ms;
  added->protocol_type = old.protocol_type;
  added->protocols = old.protocols;
  added->assignment = old.assignment;
  added->owes_sync = old.owes_sync;
  added->count_memory();
  static_members_[*old.instance_id] = new_id;
  erase(old_id);
  ClassicMember& member = *added;
  insert(std::move(added));
  if (is_leader(old_id)) leader_ = member.id();
  return member;
}

void ClassicGroup::update(ClassicMember& member, JoinProtocols protocols,
                          int32_t rebalance_timeout_ms, int32_t session_timeout_ms,
                          JoinWaiter* waiter) {
  if (!member.matches(protocols)) {
    count_protocols(member, -1);
    member.set_protocols(protocols);
    count_protocols(member, 1);
  }
  count_rebalance_timeout(member, -1);
  member.rebalance_timeout_ms = rebalance_timeout_ms;
  count_rebalance_timeout(member, 1);
  member.session_timeout_ms = session_timeout_ms;
  member.count_memory();
  set_join_waiter(member, waiter);
}

void ClassicGroup::set_join_waiter(ClassicMember& member, JoinWaiter* waiter) {
  if (member.awaiting_join()) {
    JoinGroupResponse superseded;
    superseded.member_id = member.id();
    superseded.error_code = proto::wire(ErrorCode::kRebalanceInProgress);
    superseded.protocol_name = std::nullopt;
    answer_join(member, superseded);
  }
  member.join_waiter = waiter;
  if (waiter != nullptr) ++awaiting_join_;
}

ErrorCode ClassicGroup::validate(std::string_view member_id,
                                 const std::optional<std::string_view>& instance_id) const {
  if (instance_id) {
    auto found = static_members_.find(*instance_id);
    if (found == static_members_.end()) return ErrorCode::kUnknownMemberId;
    if (found->second != member_id) return ErrorCode::kFencedInstanceId;
  }
  return by_id_.contains(member_id) ? ErrorCode::kNone : ErrorCode::kUnknownMemberId;
}

Session& ClassicGroup::add_pending(std::string member_id) {
  auto session = std::make_unique<Session>(sessions_, memory_, id(), member_id);
  return *pending_.emplace(std::move(member_id), std::move(session)).first->second;
}

void ClassicGroup::set_owes_sync(ClassicMember& member, bool owes) {
  if (std::exchange(member.owes_sync, owes) == owes) return;
  owing_sync_ = owes ? owing_sync_ + 1 : owing_sync_ - 1;
}

int32_t ClassicGroup::rebalance_timeout_ms() const {
  return rebalance_timeouts_.empty() ? 0 : std::max(rebalance_timeouts_.rbegin()->first, 0);
}

bool ClassicGroup::elect_joined_leader() {
  if (!leader_) return false;
  if (ClassicMember* current = member(*leader_); current != nullptr && current->awaiting_join())
    return true;
  for (const auto& [id, member] : members_) {
    if (!member->awaiting_join()) continue;
    leader_ = id;
    return true;
  }
  return false;
}

bool ClassicGroup::supports(std::string_view type, JoinProtocols protocols) const {
  if (is(GroupState::kEmpty)) return !type.empty() && !protocols.empty();
  return protocol_type_ == type && std::ranges::any_of(protocols, [&](const auto& protocol) {
           return supporters(protocol.name) == members_.size();
         });
}

std::string ClassicGroup::select_protocol() const {
  CHECK(!members_.empty());
  std::map<std::string_view, size_t> votes;
  size_t missing_votes = members_.size();
  for (const auto& [name, support] : supporters_) {
    if (support.members < members_.size()) continue;
    votes.emplace(name, support.first_choices);
    missing_votes -= support.first_choices;
  }
  CHECK(!votes.empty(), "members of a group share a protocol");
  // A member whose first choice is not common votes for its first common protocol.
  for (auto at = members_.begin(); missing_votes > 0 && votes.size() > 1; ++at) {
    const std::vector<MemberProtocol>& offered = at->second->protocols;
    auto favourite = std::ranges::find_if(offered, [&](const MemberProtocol& one) { return votes.contains(one.name); });
    if (favourite == offered.begin()) continue;
    ++votes[favourite->name];
    --missing_votes;
  }
  auto most = std::ranges::max_element(votes, {}, [](const auto& vote) { return vote.second; });
  return std::string(most->first);
}

void ClassicGroup::next_generation(std::optional<std::string> protocol, std::optional<Topics> topics, int64_t now_ms) {
  ++generation_;
  protocol_name_ = std::move(protocol);
  subscribed_topics_ = uses_consumer_protocol() ? std::move(topics) : std::nullopt;
  transition_to(members_.empty() ? GroupState::kEmpty : GroupState::kCompletingRebalance, now_ms);
}

void ClassicGroup::restore(int32_t generation, std::optional<std::string> protocol_type,
                           std::optional<std::string> protocol_name,
                           std::optional<std::string> leader,
                           std::optional<int64_t> state_timestamp) {
  generation_ = generation;
  protocol_type_ = std::move(protocol_type);
  protocol_name_ = std::move(protocol_name);
  leader_ = std::move(leader);
  state_timestamp_ = state_timestamp;
}

void ClassicGroup::compute_subscriptions() {
  subscribed_topics_.reset();
  if (!uses_consumer_protocol()) return;
  if (!members_.empty() && !protocol_name_) return;
  TopicCollector topics;
  for (const auto& [id, member] : members_) topics.add(member->metadata(*protocol_name_));
  subscribed_topics_ = topics.take();
}

bool ClassicGroup::subscribed_to(std::string_view topic) const {
  return subscribed_topics_ ? subscribed_topics_->contains(topic) : uses_consumer_protocol();
}

void ClassicGroup::answer_join(ClassicMember& member, const JoinGroupResponse& response) {
  if (!member.awaiting_join()) return;
  JoinWaiter* waiter = std::exchange(member.join_waiter, nullptr);
  --awaiting_join_;
  waiter->answer(response);
}

bool ClassicGroup::answer_sync(ClassicMember& member, const SyncGroupResponse& response) {
  if (!member.awaiting_sync()) return false;
  std::exchange(member.sync_waiter, nullptr)->answer(response);
  return true;
}

JoinGroupResponse ClassicGroup::join_response(const ClassicMember& member) const {
  JoinGroupResponse response;
  response.member_id = member.id();
  response.generation_id = generation_;
  response.protocol_type = protocol_type_;
  response.protocol_name = protocol_name_;
  if (leader_) response.leader = *leader_;
  return response;
}

std::vector<JoinGroupResponse::JoinGroupResponseMember> ClassicGroup::join_members() const {
  std::vector<JoinGroupResponse::JoinGroupResponseMember> all;
  all.reserve(members_.size());
  for (const auto& [id, member] : members_) all.push_back(member->join_entry(protocol_name_.value_or("")));
  return all;
}

void ClassicGroup::reject_waiters(ErrorCode error) {
  for (const auto& [member_id, member] : members_) {
    proto::JoinGroupResponse join;
    join.member_id = member_id;
    join.error_code = proto::wire(error);
    join.protocol_name = std::nullopt;
    answer_join(*member, join);
    proto::SyncGroupResponse sync;
    sync.error_code = proto::wire(error);
    answer_sync(*member, sync);
  }
}

std::optional<std::string_view> ClassicGroup::next_member_id(std::optional<std::string_view> after) const {
  auto found = after ? members_.upper_bound(*after) : members_.begin();
  if (found == members_.end()) return std::nullopt;
  return found->first;
}

MemberView ClassicGroup::view_member(std::string_view member_id) const {
  const ClassicMember& found = *member(member_id);
  MemberView view{.instance_id = found.instance_id, .client_id = found.client_id, .client_host = found.client_host};
  if (uses_consumer_protocol()) view.embedded_assignment = Bytes(found.assignment);
  return view;
}

ErrorCode ClassicGroup::validate_offset_commit(const Committer& committer) const {
  const auto& [member_id, instance_id, generation, version, transactional] = committer;
  // Generation -1: an admin client or a consumer without group membership, welcome while nobody
  // else is.
  if (generation < 0 && is(GroupState::kEmpty)) return ErrorCode::kNone;
  if (generation >= 0 || !member_id.empty() || instance_id) {
    ErrorCode error = validate(member_id, instance_id);
    if (error != ErrorCode::kNone) return error;
    if (generation != generation_) return ErrorCode::kIllegalGeneration;
  } else if (!transactional) {
    // Only a transactional producer may commit for a group with members without naming a member.
    return ErrorCode::kUnknownMemberId;
  }
  return !transactional && is(GroupState::kCompletingRebalance) ? ErrorCode::kRebalanceInProgress : ErrorCode::kNone;
}

ErrorCode ClassicGroup::validate_offset_delete() const {
  // The topics that members of other protocol types read are unknown.
  return empty() || uses_consumer_protocol() ? ErrorCode::kNone : ErrorCode::kNonEmptyGroup;
}

std::optional<OffsetRetention> ClassicGroup::offset_retention() const {
  // A group that has only ever stored offsets counts from each commit.
  if (!protocol_type_) return OffsetRetention{};
  if (is(GroupState::kEmpty)) return OffsetRetention{state_timestamp_};
  if (is(GroupState::kStable) && subscribed_topics_) return OffsetRetention{};
  return std::nullopt;
}

void ClassicGroup::add_tombstones(RecordBuffer& records) const { add_group_tombstone(records, id()); }

}  // namespace pelton::broker::group
