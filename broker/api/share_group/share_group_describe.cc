// ShareGroupDescribe: describes each share group on the shard that coordinates it.

#include "proto/messages/share_group_describe.h"

#include <algorithm>

#include "broker/api/group/subscriber_describer.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/share_group/simple_assignor.h"
#include "broker/core/metadata/group_settings.h"

namespace pelton::broker::share_group_describe_api {
namespace {

struct Describer : group::SubscriberDescriber<proto::ShareGroupDescribeResponse> {
  using Body = proto::ShareGroupDescribeRequest;

  static bool enabled(const CatalogSnapshot& catalog) { return share_groups_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.share_groups(); }

  static size_t bytes(const share_group::Group& group, const CatalogSnapshot& catalog) {
    size_t total = kPaddingBytes;
    for (const auto& [id, member] : group.members()) total += member_bytes(*member, catalog);
    return total;
  }

  static void describe(const share_group::Group& group, const CatalogSnapshot& catalog, const Body& /*body*/,
                       proto::Arena& arena, Response::DescribedGroup& described) {
    described.assignor_name = share_group::kAssignorName;
    describe_group(group, arena, described, [&](const share_group::Member& member, DescribedMember& out) {
      out.assignment = describe_assignment(catalog, arena, member.current.assigned);
    });
  }

  static bool may_describe_topics(const Request& request, const Response::DescribedGroup& group) {
    return std::ranges::all_of(group.members,
                               [&](const DescribedMember& member) { return may_describe(request, member.assignment); });
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::share_group_describe_api
