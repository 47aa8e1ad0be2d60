// ListGroups: the committed groups of all shards, visited one after another, within the work budget.

#include "proto/messages/list_groups.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_statuses.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/core/common/ascii.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"
#include "reactor/base/java_values.h"

namespace pelton::broker::list_groups_api {
namespace {

using proto::ErrorCode;
using proto::ListGroupsRequest;
using proto::ListGroupsResponse;
using ListEntry = group::GroupCoordinator::ListEntry;

// The groups of a coordinator are listed in Apache Kafka's order, in runs of at most this many.
constexpr size_t kMaxSortedGroups = 2'000;

// An empty filter lets everything through.
bool passes(const ListGroupsRequest& asked, group::GroupStatus status) {
  auto is_type = [&](std::string_view name) { return equals_ignoring_case(name, to_string(status.type)); };
  auto is_state = [&](std::string_view name) {
    // Apache Kafka lists this state of a streams group as "NotReady", but filters it as "not_ready".
    if (equals_ignoring_case(java_trim(name), "not_ready")) return status.state == "NotReady";
    return equals_ignoring_case(java_trim(name), status.state);
  };
  return (asked.types_filter.empty() || std::ranges::any_of(asked.types_filter, is_type)) &&
         (asked.states_filter.empty() || std::ranges::any_of(asked.states_filter, is_state));
}

struct Listing {
  Listing(Request& request, const ListGroupsRequest& asked) : answer(request) {
    for (group::GroupStatus status : group::all_group_statuses()) {
      if (passes(asked, status)) wanted.push_back(status);
    }
  }
  LargeAnswer answer;
  std::vector<group::GroupStatus> wanted;
  bool sees_all = false;  // may describe the cluster, and with it every group
  std::vector<ListGroupsResponse::ListedGroup> groups;
  std::vector<std::pair<uint64_t, ListGroupsResponse::ListedGroup>> run;  // These are not in `groups` yet.
  ErrorCode error = ErrorCode::kNone;
  ShardId shard = 0;      // that is being visited
  int32_t partition = 0;  // on it, from here on
  std::optional<std::string> after;  // in it, after this group
};

void list_one(Request& request, Listing& listing, const ListEntry& group) {
  group::GroupStatus status = *group.status;
  if (std::ranges::find(listing.wanted, status) == listing.wanted.end()) return;
  if (!listing.sees_all &&
      !authorize_quietly(request, Operation::kDescribe, ResourceType::kGroup, group.id))
    return;
  proto::Arena& arena = request.arena();
  std::string_view type = group.protocol_type;
  if (!listing.answer.has_room(group.id.size() + type.size())) {
    listing.error = ErrorCode::kInvalidRequest;
    return;
  }
  listing.answer.grow(sizeof(ListGroupsResponse::ListedGroup) + group.id.size() + type.size());
  listing.run.push_back({kafka_hash_order(group.id),
                         {.group_id = arena.copy(group.id),
                          .protocol_type = arena.copy(type),
                          .group_state = status.state,
                          .group_type = to_string(status.type)}});
}

void end_run(Listing& listing) {
  std::ranges::sort(listing.run, {}, [](const auto& entry) { return entry.first; });
  for (const auto& [order, group] : listing.run) listing.groups.push_back(group);
  listing.run.clear();
}

void respond(Request& request, Listing& listing) {
  ListGroupsResponse response;
  response.error_code = proto::wire(listing.error);
  if (listing.error == ErrorCode::kNone) response.groups = listing.groups;
  request.respond_large(response);
}

// Returns false if `step` must yield before the last group of the coordinator.
bool list_coordinator(const group::GroupCoordinator& owner, Request& request, Listing& listing, WorkStep& step) {
  constexpr size_t kIdBytesPerUnit = 64;
  while (auto entry = owner.next_list_entry(listing.after)) {
    if (step.must_yield(1 + entry->id.size() / kIdBytesPerUnit)) return false;
    if (entry->status) list_one(request, listing, *entry);
    if (listing.error != ErrorCode::kNone) break;
    if (listing.run.size() == kMaxSortedGroups) end_run(listing);
    listing.after = entry->id;
  }
  return true;
}

// Whether every group of this shard is in the list.
bool list_some(BrokerShard& here, Request& request, Listing& listing) {
  WorkStep step(here.shard.loop().budget());
  while (listing.error == ErrorCode::kNone) {
    auto listed = here.services->groups.list_from(listing.partition);
    // The coordinator of the previous step may have resigned.
    if (listed.index != listing.partition) listing.after.reset();
    if (listed.index < 0) break;
    listing.partition = listed.index;
    // A group that is missing from the list would look deleted: better no list.
    if (listed.error == ErrorCode::kCoordinatorLoadInProgress) listing.error = listed.error;
    if (listed.coordinator != nullptr && !list_coordinator(*listed.coordinator, request, listing, step)) return false;
    end_run(listing);
    ++listing.partition;
    listing.after.reset();
  }
  end_run(listing);
  return true;
}

void go_on(BrokerShard& home, Request& request);

void list_here(BrokerShard& here, Request& request) {
  auto& listing = *static_cast<Listing*>(request.state);
  listing.shard = here.shard.id();
  if (listing.answer.must_begin(0)) return listing.answer.begin(&go_on);
  if (!list_some(here, request, listing)) return request.continue_later(&list_here);
  auto next = static_cast<ShardId>(here.shard.id() + 1);
  if (listing.error != ErrorCode::kNone || next == here.shard.count() || request.connection().direct())
    return respond(request, listing);
  listing.partition = 0;
  request.hop(next, &list_here);
}

void go_on(BrokerShard&, Request& request) {
  coordinator::continue_on(request, static_cast<Listing*>(request.state)->shard, &list_here);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ListGroupsRequest>();
  if (asked == nullptr) return;
  auto& listing = request.make_state<Listing>(request, *asked);
  request.state = &listing;
  listing.sees_all =
      authorize_quietly(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource);
  if (listing.wanted.empty()) return respond(request, listing);
  // On a direct listener every broker has its groups, and is asked.
  if (here.shard.id() == 0 || request.connection().direct()) return list_here(here, request);
  request.hop(0, &list_here);
}

}  // namespace pelton::broker::list_groups_api
