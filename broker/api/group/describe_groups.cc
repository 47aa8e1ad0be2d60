// DescribeGroups: each group on the shard that coordinates it.

#include "proto/messages/describe_groups.h"

#include <fmt/format.h>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::describe_groups_api {
namespace {

using proto::DescribeGroupsRequest;
using proto::DescribeGroupsResponse;
using proto::ErrorCode;
using DescribedGroup = DescribeGroupsResponse::DescribedGroup;

constexpr int16_t kGroupNotFoundFrom = 6;

std::string_view protocol_of(const group::ClassicGroup& group) {
  const std::optional<std::string>& name = group.protocol_name();
  return name ? std::string_view(*name) : std::string_view();
}

void describe_members(const group::ClassicGroup& group, proto::Arena& arena,
                      DescribedGroup& answer) {
  // Metadata belongs to the chosen protocol; while a rebalance is under way there is none.
  bool stable = group.is(group::GroupState::kStable);
  answer.members =
      arena.array<DescribeGroupsResponse::DescribedGroupMember>(group.members().size());
  size_t index = 0;
  for (const auto& [id, member] : group.members()) {
    auto& described = answer.members[index++];
    described.member_id = arena.copy(std::string_view(id));
    if (member->instance_id)
      described.group_instance_id = arena.copy(std::string_view(*member->instance_id));
    described.client_id = arena.copy(std::string_view(member->client_id));
    described.client_host = arena.copy(std::string_view(member->client_host));
    described.member_assignment = arena.copy(Bytes(member->assignment));
    if (stable)
      described.member_metadata = arena.copy(member->metadata(protocol_of(group)));
  }
}

void describe(Request& request, const DescribeGroupsRequest& asked, const group::ClassicGroup* group,
              bool exists, DescribedGroup& answer) {
  proto::Arena& arena = request.arena();
  if (group == nullptr) {
    answer.group_state = group::to_string(group::GroupState::kDead);
    if (request.version() >= kGroupNotFoundFrom) {
      answer.error_code = proto::wire(ErrorCode::kGroupIdNotFound);
      answer.error_message =
          arena.copy(fmt::format("Group {} {}.", answer.group_id, exists ? "is not a classic group" : "not found"));
      return;
    }
  } else {
    answer.group_state = group::to_string(group->state());
    answer.protocol_type = arena.copy(std::string_view(group->protocol_type().value_or("")));
    if (group->is(group::GroupState::kStable))
      answer.protocol_data = arena.copy(std::string_view(group->protocol_name().value_or("")));
    describe_members(*group, arena, answer);
  }
  if (asked.include_authorized_operations)
    answer.authorized_operations = authorized_operations(request, ResourceType::kGroup, answer.group_id);
}

// A look at the group's size before it is copied.
size_t copied_bytes(const group::ClassicGroup& group) {
  size_t bytes = 0;
  for (const auto& [id, member] : group.members()) {
    bytes += sizeof(DescribeGroupsResponse::DescribedGroupMember) + id.size() +
             member->client_id.size() + member->client_host.size() + member->assignment.size() +
             member->metadata(protocol_of(group)).size();
  }
  return bytes;
}

class Describing final : public group::GroupWalk {
 public:
  Describing(Request& its_request, const DescribeGroupsRequest& its_asked)
      : GroupWalk(its_request), asked(its_asked) {
    may_be_large();
  }

  const DescribeGroupsRequest& asked;
  std::span<DescribedGroup> answers;

 private:
  Step visit(BrokerShard& here, Item& item, WorkStep& step) override {
    DescribedGroup& answer = answers[item.index()];
    auto found = here.services->groups.find_loaded(answer.group_id);
    if (found.error != ErrorCode::kNone) {
      answer.error_code = proto::wire(found.error);
      return Step::kDone;
    }
    if (waits_for_group(found.coordinator->tasks(), answer.group_id, item)) return Step::kWait;
    const group::ClassicGroup* group = found.coordinator->groups().find(answer.group_id);
    if (group != nullptr && !full_) {
      size_t bytes = copied_bytes(*group);
      step.add_cost(group->members().size() + cost_of(bytes));
      if (its_answer().must_begin(bytes)) return Step::kTooLarge;
      full_ = !its_answer().has_room(bytes);
      if (!full_) grow(bytes);
    }
    if (group != nullptr && full_) {
      answer.error_code = proto::wire(ErrorCode::kInvalidRequest);
    } else {
      describe(request(), asked, group, found.coordinator->find_group(answer.group_id) != nullptr, answer);
    }
    if (!found.coordinator->type_is_committed(answer.group_id))
      found.coordinator->confirm_description(answer.group_id, item.wait());
    return Step::kDone;
  }
  void committed(size_t index, ErrorCode error) override {
    if (error == ErrorCode::kNone) return;
    answers[index] = {.error_code = proto::wire(error), .group_id = answers[index].group_id};
  }
  void finish() override {
    DescribeGroupsResponse response;
    response.groups = answers;
    request().respond_large(response);
  }

  bool full_ = false;  // no room for another group: none is looked at any more
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DescribeGroupsRequest>();
  if (asked == nullptr) return;
  if (!answer_has_room(request.arena(), asked->groups.size() * sizeof(DescribedGroup)))
    return request.close_connection("too many groups in one request");
  auto& describing = request.make_state<Describing>(request, *asked);
  describing.answers = request.arena().array<DescribedGroup>(asked->groups.size());
  describing.expect(asked->groups.size());
  for (size_t i = 0; i < asked->groups.size(); ++i) {
    DescribedGroup& answer = describing.answers[i];
    answer.group_id = asked->groups[i];
    if (!authorize(request, Operation::kDescribe, ResourceType::kGroup, answer.group_id)) {
      answer.error_code = proto::wire(ErrorCode::kGroupAuthorizationFailed);
    } else if (!describing.add(here, i, answer.group_id)) {
      answer.error_code = proto::wire(ErrorCode::kNotCoordinator);
    }
  }
  describing.start(here);
}

}  // namespace pelton::broker::describe_groups_api
