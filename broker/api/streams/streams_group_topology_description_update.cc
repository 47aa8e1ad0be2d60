// StreamsGroupTopologyDescriptionUpdate (KIP-1331). Apache Kafka stores descriptions only through a Java plug-in.
// Pelton responds as Kafka does without one, and its heartbeats never ask a client for a description.

#include "proto/messages/streams_group_topology_description_update.h"

#include "broker/api/services/handlers.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::streams_group_topology_description_update_api {

void handle(BrokerShard& here, Request& request) {
  using Response = proto::StreamsGroupTopologyDescriptionUpdateResponse;
  using proto::ErrorCode;
  auto* body = request.decode<proto::StreamsGroupTopologyDescriptionUpdateRequest>();
  if (body == nullptr) return;
  if (!streams_groups_enabled(*here.catalog)) return request.respond_error<Response>(ErrorCode::kUnsupportedVersion);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, body->group_id))
    return request.respond_error<Response>(ErrorCode::kGroupAuthorizationFailed);
  request.respond(Response{.error_code = proto::wire(ErrorCode::kUnsupportedVersion),
                           .error_message = "The broker does not store topology descriptions."});
}

}  // namespace pelton::broker::streams_group_topology_description_update_api
