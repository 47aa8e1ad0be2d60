// ListPartitionReassignments: none is ever under way with one broker.

#include "proto/messages/list_partition_reassignments.h"

#include "broker/auth/authorize.h"
#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"

namespace pelton::broker::list_partition_reassignments_api {

void handle(BrokerShard&, Request& request) {
  const auto* asked = request.decode<proto::ListPartitionReassignmentsRequest>();
  if (asked == nullptr) return;
  proto::ListPartitionReassignmentsResponse response;
  response.error_message = std::nullopt;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource)) {
    response.error_code = static_cast<int16_t>(proto::ErrorCode::kClusterAuthorizationFailed);
    response.error_message = "not authorized to describe the cluster";
  }
  request.respond(response);
}

}  // namespace pelton::broker::list_partition_reassignments_api
