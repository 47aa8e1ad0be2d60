// The common part of ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe, which describes each group on
// the shard that coordinates it.
//
// A Describer has the types Body and Response, the message kTopicsDenied, and these static functions:
//   enabled(catalog)                              returns true if the broker serves this type of group
//   protocol(coordinator)                         returns the object with find() and group_not_found()
//   bytes(group, catalog)                         returns an upper bound of the description's memory in the arena
//   describe(group, catalog, body, arena, out)    fills in the description, with copies of all texts
//   may_describe_topics(request, out)             authorizes the topics of the description
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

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
class DescribeWalk final : public GroupWalk {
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

  Step visit(BrokerShard& here, Item& item) override {
    DescribedGroup& described = groups_[item.index()];
    auto found = here.services->groups.find_loaded(described.group_id);
    if (found.error != ErrorCode::kNone || full_) {
      fail(described, full_ ? ErrorCode::kInvalidRequest : found.error);
      return Step::kDone;
    }
    const auto& groups = Describer::protocol(*found.coordinator);
    const auto* group = groups.find(described.group_id);
    const size_t bytes = group != nullptr ? Describer::bytes(*group, *here.catalog) : kMaxMessageBytes;
    if (its_answer().must_begin(bytes)) return Step::kTooLarge;
    full_ = !its_answer().has_room(bytes);
    if (full_) {
      fail(described, ErrorCode::kInvalidRequest);
    } else if (group == nullptr) {
      const auto status = groups.group_not_found(described.group_id);
      fail(described, status.error);
      described.error_message = request().arena().copy(std::string_view(status.message));
      grow(status.message.size());
      if (!found.coordinator->type_is_committed(described.group_id))
        found.coordinator->confirm_description(described.group_id, item.wait());
    } else {
      spend(2 * group->member_count());
      grow(bytes);
      Describer::describe(*group, *here.catalog, body_, request().arena(), described);
      add_permissions(described);
      found.coordinator->confirm_description(described.group_id, item.wait());
    }
    return Step::kDone;
  }

  void add_permissions(DescribedGroup& described) {
    if (!Describer::may_describe_topics(request(), described)) {
      fail(described, ErrorCode::kTopicAuthorizationFailed);
      described.error_message = Describer::kTopicsDenied;
    } else if (body_.include_authorized_operations) {
      described.authorized_operations = authorized_operations(request(), ResourceType::kGroup, described.group_id);
    }
  }

  void committed(size_t index, ErrorCode error) override {
    if (error != ErrorCode::kNone) fail(groups_[index], error);
  }

  void finish() override { request().respond(Response{.groups = groups_}); }

  const Body& body_;
  std::span<DescribedGroup> groups_;
  bool full_ = false;  // The response has no room for another group.
};

}  // namespace pelton::broker::group
