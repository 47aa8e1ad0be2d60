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

  static bool enabled(const CatalogSnapshot& catalog) { return consumer_group::is_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.consumer_groups(); }

  static size_t bytes(const consumer_group::Group& group, const CatalogSnapshot& catalog) {
    size_t total = group.preferred_assignor().value_or("").size() + kPaddingBytes;
    for (const auto& [id, member] : group.members()) {
      total += member_bytes(*member, catalog) + assignment_bytes(member->current.revoking, catalog);
      if (const auto& target = group.target_of(id)) total += assignment_bytes(*target, catalog);
    }
    return total;
  }

  static void describe(const consumer_group::Group& group, const CatalogSnapshot& catalog, const Body& /*body*/,
                       proto::Arena& arena, Response::DescribedGroup& described) {
    auto copy = [&](std::string_view text) { return arena.copy(text); };
    described.assignor_name =
        copy(group.preferred_assignor().value_or(catalog.broker_config()->consumer_groups.assignors.front()));
    describe_group(group, arena, described, [&](const consumer_group::Member& member, DescribedMember& out) {
      out.instance_id = member.metadata.instance_id.transform(copy);
      out.subscribed_topic_regex = copy(member.metadata.regex);
      // A member still consumes the partitions that it has been told to release.
      out.assignment = describe_assignment(catalog, arena, member.current.assigned, member.current.revoking);
      if (const auto& target = group.target_of(member.id))
        out.target_assignment = describe_assignment(catalog, arena, *target);
      out.member_type = member.is_classic() ? kClassicMemberType : kConsumerMemberType;
    });
  }

  static bool may_describe_topics(const Request& request, const Response::DescribedGroup& group) {
    return std::ranges::all_of(group.members, [&](const DescribedMember& member) {
      return may_describe(request, member.assignment) && may_describe(request, member.target_assignment);
    });
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::consumer_group_describe_api
