// The common part of ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe, which describes each group on
// the shard that coordinates it.
//
// A group is sized and then copied in steps. The description shows the moment at which the copy began, because a member
// that is about to change is copied first.
//
// A Describer has the types Body, Response and Group, the message kTopicsDenied, and these functions:
//   enabled(catalog)                              returns true if the broker serves this type of group
//   protocol(coordinator)                         returns the object with find() and group_not_found()
//   group_bytes(group)                            return upper bounds of the size of the description, of the group
//   member_bytes(member, catalog)                 without its members and of one member
//   describe(group, catalog, body, arena, out)    fills in the description except its members, with copies of all texts
//   describe_member(member, catalog, arena)       returns the description of a member; only this one is not static
//   rank(member_id)                               returns a key by which the members are sorted, before their ids
//   may_describe_group(request, out)              authorize the topics of the description
//   may_describe_member(request, out)
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::group {

// It is the state of its request.
template <class Describer>
class DescribeWalk final : public GroupWalk, public modern::MemberReader {
 public:
  using Body = Describer::Body;
  using Response = Describer::Response;
  using DescribedGroup = Response::DescribedGroup;

  static void handle(BrokerShard& here, Request& request) {
    const Body* body = request.decode<Body>();
    if (body == nullptr) return;
    if (!answer_has_room(request.arena(), body->group_ids.size() * sizeof(DescribedGroup)))
      return request.close_connection("too many groups in one request");
    request.make_state<DescribeWalk>(request, *body).begin(here);
  }

  DescribeWalk(Request& its_request, const Body& body)
      : GroupWalk(its_request), body_(body), groups_(its_request.arena().array<DescribedGroup>(body.group_ids.size())) {
    may_be_large();
  }

 private:
  using ErrorCode = proto::ErrorCode;
  using DescribedMember = Response::Member;
  using Source = Describer::Group;

  // It is valid while this walk is linked to the group as a reader.
  struct Progress {
    enum class Phase : uint8_t { kSizing, kSized, kCopying };

    const Source* group = nullptr;
    Phase phase = Phase::kSizing;
    std::string next_id;  // The phase continues with this member.
    size_t bytes = 0;
    Describer describer;
    std::set<std::string, std::less<>> changed_ids;  // These members were copied early, or have joined since.
    std::vector<DescribedMember> members;
    std::vector<std::pair<uint64_t, size_t>> order;  // It holds the rank and the index of each member.
    bool denied = false;
  };
  using Phase = Progress::Phase;

  static constexpr size_t kMaxMessageBytes = 2048;

  static void fail(DescribedGroup& group, ErrorCode error) {
    group = {.error_code = proto::wire(error), .group_id = group.group_id};
  }

  void begin(BrokerShard& here) {
    expect(groups_.size());
    const bool enabled = Describer::enabled(*here.catalog);
    for (size_t i = 0; i < groups_.size(); ++i) {
      DescribedGroup& group = groups_[i];
      group.group_id = body_.group_ids[i];
      if (!enabled) {
        fail(group, ErrorCode::kUnsupportedVersion);
      } else if (!authorize(request(), Operation::kDescribe, ResourceType::kGroup, group.group_id)) {
        fail(group, ErrorCode::kGroupAuthorizationFailed);
      } else if (group.group_id.empty()) {
        fail(group, ErrorCode::kInvalidGroupId);
      } else if (!add(here, i, group.group_id)) {
        fail(group, ErrorCode::kNotCoordinator);
      }
    }
    start(here);
  }

  Step visit(BrokerShard& here, Item& item, WorkStep& step) override {
    const Step next = describe(here, item, step);
    if (next == Step::kDone || next == Step::kTooLarge) {
      unlink();
      progress_ = {};
    }
    return next;
  }

  Step describe(BrokerShard& here, Item& item, WorkStep& step) {
    DescribedGroup& described = groups_[item.index()];
    auto found = here.services->groups.find_loaded(described.group_id);
    if (found.error != ErrorCode::kNone || full_) {
      fail(described, full_ ? ErrorCode::kInvalidRequest : found.error);
      return Step::kDone;
    }
    GroupCoordinator& owner = *found.coordinator;
    // If the group has been destroyed since the previous step, its description starts again.
    if (!is_linked()) {
      if (waits_for_group(owner.tasks(), described.group_id, item)) return Step::kWait;
      Source* group = Describer::protocol(owner).find(described.group_id);
      if (group == nullptr) return describe_missing(owner, item);
      progress_ = {.group = group, .bytes = Describer::group_bytes(*group)};
      group->add_reader(*this);
    }
    if (progress_.phase == Phase::kSizing && !size_members(step)) return Step::kAgain;
    if (progress_.phase == Phase::kSized) {
      if (waits_for_group(owner.tasks(), described.group_id, item)) return Step::kWait;
      if (its_answer().must_begin(progress_.bytes)) return Step::kTooLarge;
      if (!has_room(progress_.bytes, described)) return Step::kDone;
      grow(progress_.bytes);
      Describer::describe(*progress_.group, *here.catalog, body_, request().arena(), described);
      progress_.denied = !Describer::may_describe_group(request(), described);
      progress_.phase = Phase::kCopying;
    }
    if (!copy_members(step)) return Step::kAgain;
    complete(described);
    owner.confirm_description(described.group_id, item.wait());
    return Step::kDone;
  }

  Step describe_missing(GroupCoordinator& owner, Item& item) {
    DescribedGroup& described = groups_[item.index()];
    if (its_answer().must_begin(kMaxMessageBytes)) return Step::kTooLarge;
    if (!has_room(kMaxMessageBytes, described)) return Step::kDone;
    const auto status = Describer::protocol(owner).group_not_found(described.group_id);
    fail(described, status.error);
    described.error_message = request().arena().copy(std::string_view(status.message));
    grow(status.message.size());
    if (!owner.type_is_committed(described.group_id)) owner.confirm_description(described.group_id, item.wait());
    return Step::kDone;
  }

  // Fails the group if the response cannot take so many more bytes.
  bool has_room(size_t bytes, DescribedGroup& described) {
    full_ = !its_answer().has_room(bytes);
    if (full_) fail(described, ErrorCode::kInvalidRequest);
    return !full_;
  }

  // Calls visit(member), which returns a size in bytes, for the members from next_id on. Returns true at the end.
  template <class Visit>
  bool visit_members(WorkStep& step, Visit visit) {
    constexpr size_t kMemberCost = 2;
    const auto& members = progress_.group->members();
    for (auto at = members.lower_bound(progress_.next_id); at != members.end(); ++at) {
      if (step.must_yield(kMemberCost)) {
        progress_.next_id = at->first;
        return false;
      }
      step.add_cost(cost_of(visit(*at->second)));
    }
    progress_.next_id.clear();
    return true;
  }

  bool size_members(WorkStep& step) {
    const bool ended = visit_members(step, [this](const auto& member) {
      const size_t bytes = Describer::member_bytes(member, *request().here().catalog);
      progress_.bytes += bytes;
      return bytes;
    });
    if (ended) progress_.phase = Phase::kSized;
    return ended;
  }

  bool copy_members(WorkStep& step) {
    return visit_members(step, [this](const auto& member) {
      const size_t before = request().arena().used();
      if (!progress_.changed_ids.contains(member.id)) copy_member(member);
      return request().arena().used() - before;
    });
  }

  void copy_member(const Source::Member& member) {
    if (progress_.denied) return;
    progress_.order.emplace_back(Describer::rank(member.id), progress_.members.size());
    progress_.members.push_back(
        progress_.describer.describe_member(member, *request().here().catalog, request().arena()));
    progress_.denied = !Describer::may_describe_member(request(), progress_.members.back());
  }

  void before_change(std::string_view member_id) override {
    if (progress_.phase != Phase::kCopying || member_id < progress_.next_id) return;
    if (!progress_.changed_ids.emplace(member_id).second) return;
    if (const auto* member = progress_.group->find(member_id)) copy_member(*member);
  }

  void complete(DescribedGroup& described) {
    if (progress_.denied) {
      fail(described, ErrorCode::kTopicAuthorizationFailed);
      described.error_message = Describer::kTopicsDenied;
      return;
    }
    const std::vector<DescribedMember>& members = progress_.members;
    std::ranges::sort(progress_.order, [&](const auto& left, const auto& right) {
      if (left.first != right.first) return left.first < right.first;
      return members[left.second].member_id < members[right.second].member_id;
    });
    described.members = request().arena().template array<DescribedMember>(members.size());
    for (size_t i = 0; i < members.size(); ++i) described.members[i] = members[progress_.order[i].second];
    if (body_.include_authorized_operations)
      described.authorized_operations = authorized_operations(request(), ResourceType::kGroup, described.group_id);
  }

  void committed(size_t index, ErrorCode error) override {
    if (error != ErrorCode::kNone) fail(groups_[index], error);
  }

  void finish() override { request().respond_large(Response{.groups = groups_}); }

  const Body& body_;
  std::span<DescribedGroup> groups_;
  Progress progress_;
  bool full_ = false;  // The response has no room for another group.
};

}  // namespace pelton::broker::group
