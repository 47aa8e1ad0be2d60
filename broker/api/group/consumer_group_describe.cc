// ConsumerGroupDescribe: describes each consumer group (KIP-848) on the shard that coordinates it.

#include "proto/messages/consumer_group_describe.h"

#include <algorithm>
#include <string_view>

#include "broker/api/group/subscriber_describer.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/consumer/consumer_groups.h"

namespace pelton::broker::consumer_group_describe_api {
namespace {

constexpr int8_t kClassicMemberType = 0;
constexpr int8_t kConsumerMemberType = 1;

struct Describer : group::SubscriberDescriber<proto::ConsumerGroupDescribeResponse> {
  using Body = proto::ConsumerGroupDescribeRequest;
  using Group = consumer_group::Group;

  static bool enabled(const CatalogSnapshot& catalog) { return consumer_group::is_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.consumer_groups(); }

  static size_t group_bytes(const Group& group) {
    return group.preferred_assignor().value_or("").size() + kPaddingBytes;
  }

  static size_t member_bytes(const consumer_group::Member& member, const CatalogSnapshot& catalog) {
    const auto& target = member.group.target_of(member.id);
    return subscriber_bytes(member, catalog) + assignment_bytes(member.current.revoking, catalog) +
           (target ? assignment_bytes(*target, catalog) : 0);
  }

  static void describe(const Group& group, const CatalogSnapshot& catalog, const Body& /*body*/, proto::Arena& arena,
                       Response::DescribedGroup& described) {
    describe_epochs(group, described);
    described.assignor_name =
        arena.copy(group.preferred_assignor().value_or(catalog.broker_config()->consumer_groups.assignors.front()));
  }

  DescribedMember describe_member(const consumer_group::Member& member, const CatalogSnapshot& catalog,
                                  proto::Arena& arena) {
    auto copy = [&](std::string_view text) { return arena.copy(text); };
    DescribedMember out = describe_subscriber(member, arena);
    out.instance_id = member.metadata.instance_id.transform(copy);
    out.subscribed_topic_regex = copy(member.metadata.regex);
    // A member still consumes the partitions that it has been told to release.
    out.assignment = describe_assignment(catalog, arena, member.current.assigned, member.current.revoking);
    if (const auto& target = member.group.target_of(member.id))
      out.target_assignment = describe_assignment(catalog, arena, *target);
    out.member_type = member.is_classic() ? kClassicMemberType : kConsumerMemberType;
    return out;
  }

  static bool may_describe_member(const Request& request, const DescribedMember& member) {
    return may_describe(request, member.assignment) && may_describe(request, member.target_assignment);
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::consumer_group_describe_api
