// ListPartitionReassignments: none is ever under way with one broker.

#include "proto/messages/list_partition_reassignments.h"

#include "broker/control/local/local_handlers.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::list_partition_reassignments_api {
namespace {

using RequestTopic = proto::ListPartitionReassignmentsRequest::ListPartitionReassignmentsTopics;
using Response = proto::ListPartitionReassignmentsResponse;

// Apache Kafka's error response lists the requested partitions without replicas.
std::span<Response::OngoingTopicReassignment> repeat_topics(proto::Arena& arena, std::span<const RequestTopic> topics) {
  auto repeated = arena.array<Response::OngoingTopicReassignment>(topics.size());
  for (size_t t = 0; t < topics.size(); ++t) {
    std::span<const int32_t> indexes = topics[t].partition_indexes;
    repeated[t] = {topics[t].name, arena.array<Response::OngoingPartitionReassignment>(indexes.size())};
    for (size_t p = 0; p < indexes.size(); ++p) repeated[t].partitions[p].partition_index = indexes[p];
  }
  return repeated;
}

}  // namespace

void handle(BrokerShard&, ChangePlanner&, Request& request) {
  const auto* asked = request.decode<proto::ListPartitionReassignmentsRequest>();
  if (asked == nullptr) return;
  Response response;
  response.error_message = std::nullopt;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource)) {
    response.error_code = static_cast<int16_t>(proto::ErrorCode::kClusterAuthorizationFailed);
    response.error_message = "not authorized to describe the cluster";
    if (asked->topics) response.topics = repeat_topics(request.arena(), *asked->topics);
  }
  request.respond(response);
}

}  // namespace pelton::broker::list_partition_reassignments_api
