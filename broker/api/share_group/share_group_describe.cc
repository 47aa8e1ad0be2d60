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
  using Group = share_group::Group;

  static bool enabled(const CatalogSnapshot& catalog) { return share_groups_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.share_groups(); }

  static size_t group_bytes(const Group& /*group*/) { return kPaddingBytes; }

  static size_t member_bytes(const share_group::Member& member, const CatalogSnapshot& catalog) {
    return subscriber_bytes(member, catalog);
  }

  static void describe(const Group& group, const CatalogSnapshot& /*catalog*/, const Body& /*body*/,
                       proto::Arena& /*arena*/, Response::DescribedGroup& described) {
    describe_epochs(group, described);
    described.assignor_name = share_group::kAssignorName;
  }

  DescribedMember describe_member(const share_group::Member& member, const CatalogSnapshot& catalog,
                                  proto::Arena& arena) {
    DescribedMember out = describe_subscriber(member, arena);
    out.assignment = describe_assignment(catalog, arena, member.current.assigned);
    return out;
  }

  static bool may_describe_member(const Request& request, const DescribedMember& member) {
    return may_describe(request, member.assignment);
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::share_group_describe_api
