// DeleteGroups: answered when the groups' tombstones are committed. The state of a share group is deleted first.

#include "proto/messages/delete_groups.h"

#include <algorithm>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/request/request_events.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::delete_groups_api {
namespace {

using proto::DeleteGroupsRequest;
using proto::DeleteGroupsResponse;
using proto::ErrorCode;
using Result = DeleteGroupsResponse::DeletableGroupResult;

constinit EventKind group_deleted_event{"group_deleted", "Deleted a group"};

class Deleting final : public group::GroupWalk {
 public:
  // A response that may be large holds back the connection, whose later requests must not overtake the deletions.
  explicit Deleting(Request& its_request) : GroupWalk(its_request) { may_be_large(); }
  std::span<Result> results;

 private:
  Step visit(BrokerShard& here, Item& item, WorkStep& step) override {
    Result& result = results[item.index()];
    auto found = here.services->groups.find(result.group_id);
    result.error_code = proto::wire(found.error);
    if (found.error != ErrorCode::kNone) return Step::kDone;
    if (waits_for_group(found.coordinator->tasks(), result.group_id, item)) return Step::kWait;
    step.add_cost(WorkBudget::kExpensive);
    found.coordinator->delete_group_and_state(result.group_id, item.wait());
    return Step::kDone;
  }
  void committed(size_t index, ErrorCode error) override {
    results[index].error_code = proto::wire(error);
    if (error == ErrorCode::kNone && group_deleted_event.admit())
      log_event_of(&request(), group_deleted_event, {{"group", results[index].group_id}});
  }
  void finish() override {
    DeleteGroupsResponse response;
    response.results = results;
    request().respond_large(response);
  }
};

// A group that is named twice is answered once.
std::vector<std::string_view> distinct(std::span<const std::string_view> names) {
  std::vector<std::string_view> sorted(names.begin(), names.end());
  std::ranges::sort(sorted);
  auto twice = std::ranges::unique(sorted);
  sorted.erase(twice.begin(), twice.end());
  return sorted;
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DeleteGroupsRequest>();
  if (asked == nullptr) return;
  std::vector<std::string_view> names = distinct(asked->groups_names);
  if (!answer_has_room(request.arena(), names.size() * sizeof(Result)))
    return request.close_connection("too many groups in one request");
  auto& deleting = request.make_state<Deleting>(request);
  deleting.results = request.arena().array<Result>(names.size());
  deleting.expect(names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    Result& result = deleting.results[i];
    result.group_id = names[i];
    if (!authorize(request, Operation::kDelete, ResourceType::kGroup, names[i])) {
      result.error_code = proto::wire(ErrorCode::kGroupAuthorizationFailed);
    } else if (!deleting.add(here, i, names[i])) {
      result.error_code = proto::wire(ErrorCode::kNotCoordinator);
    }
  }
  deleting.start(here);
}

}  // namespace pelton::broker::delete_groups_api
