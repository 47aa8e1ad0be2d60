// The checks of a ConsumerGroupHeartbeat request that need no state, in the order in which Apache Kafka makes them.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/coordinator/consumer/consumer_groups.h"

namespace pelton::broker::consumer_group {
namespace {

using modern::is_blank;

constexpr int16_t kClientGeneratedMemberIdFrom = 1;
// It bounds the time that the shard takes to sort and copy a subscription.
constexpr size_t kMaxSubscribedTopics = 100'000;

// Returns an empty text for a valid request.
std::string_view malformed_field(const proto::ConsumerGroupHeartbeatRequest& request, int16_t version) {
  int32_t epoch = request.member_epoch;
  if ((version >= kClientGeneratedMemberIdFrom || epoch > 0 || epoch == kLeaveEpoch) && is_blank(request.member_id))
    return "MemberId can't be empty.";
  if (is_blank(request.group_id)) return "GroupId can't be empty.";
  if (is_blank(request.instance_id)) return "InstanceId can't be empty.";
  if (is_blank(request.rack_id)) return "RackId can't be empty.";
  if (epoch == kStaticLeaveEpoch && !request.instance_id) return "InstanceId can't be null.";
  if (epoch < kStaticLeaveEpoch) return "MemberEpoch is invalid.";
  if (request.subscribed_topic_names && request.subscribed_topic_names->size() > kMaxSubscribedTopics)
    return "SubscribedTopicNames has more than 100000 entries.";
  if (epoch != kJoinEpoch) return {};
  if (request.rebalance_timeout_ms == -1) return "RebalanceTimeoutMs must be provided in first request.";
  if (!request.topic_partitions || !request.topic_partitions->empty())
    return "TopicPartitions must be empty when (re-)joining.";
  if (!request.subscribed_topic_names && !request.subscribed_topic_regex)
    return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
  return {};
}

}  // namespace

Status validate_heartbeat(const proto::ConsumerGroupHeartbeatRequest& request, int16_t version,
                          const ConsumerGroupConfig& config) {
  if (std::string_view problem = malformed_field(request, version); !problem.empty())
    return {proto::ErrorCode::kInvalidRequest, std::string(problem)};
  if (request.server_assignor && std::ranges::count(config.assignors, *request.server_assignor) == 0) {
    return {proto::ErrorCode::kUnsupportedAssignor,
            fmt::format("ServerAssignor {:.256} is not supported. Supported assignors: {}.", *request.server_assignor,
                        fmt::join(config.assignors, ", "))};
  }
  return {};
}

}  // namespace pelton::broker::consumer_group
