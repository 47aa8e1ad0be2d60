// DescribeCluster: the brokers, as the clients of this listener see them.

#include "proto/messages/describe_cluster.h"

#include <vector>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::describe_cluster_api {
namespace {

using proto::DescribeClusterRequest;
using proto::DescribeClusterResponse;
using proto::ErrorCode;

constexpr int8_t kBrokers = 1;
constexpr int8_t kControllers = 2;

constexpr int16_t kEndpointTypeFrom = 1;

void refuse(Request& request, const DescribeClusterRequest& asked) {
  bool known = asked.endpoint_type == kControllers || asked.endpoint_type == kBrokers;
  ErrorCode error = !known ? ErrorCode::kUnsupportedEndpointType
                    : request.version() >= kEndpointTypeFrom ? ErrorCode::kMismatchedEndpointType
                                                             : ErrorCode::kInvalidRequest;
  DescribeClusterResponse response;
  response.error_code = static_cast<int16_t>(error);
  response.error_message = !known ? "unknown endpoint type"
                           : request.connection().controller
                               ? "brokers were requested from a controller listener"
                               : "controllers were requested from a broker listener";
  request.respond(response);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* asked = request.decode<DescribeClusterRequest>();
  if (asked == nullptr) return;
  // Apache Kafka reserves the endpoints of a controller listener for administrators.
  if (request.connection().controller &&
      !authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource)) {
    return request.respond(DescribeClusterResponse{.error_code = proto::wire(ErrorCode::kClusterAuthorizationFailed),
                                                   .error_message = "not authorized to describe the controllers"});
  }
  int8_t here_are = request.connection().controller ? kControllers : kBrokers;
  if (asked->endpoint_type != here_are) return refuse(request, *asked);

  Topology view = topology(*here.catalog, request.connection(), here.config);
  std::vector<DescribeClusterResponse::DescribeClusterBroker> nodes;
  auto add = [&](const BrokerNode& node, bool fenced) {
    nodes.push_back(
        {.broker_id = node.id, .host = node.host, .port = node.port, .rack = node.rack, .is_fenced = fenced});
  };
  for (const BrokerNode& node : view.brokers()) add(node, false);
  if (asked->include_fenced_brokers && here.config.cluster.has_other_brokers()) {
    for (const auto& [id, broker] : *here.catalog->brokers()) {
      if (auto node = registered_node(broker, request.connection().listener); node && broker.fenced) add(*node, true);
    }
  }
  DescribeClusterResponse response;
  response.endpoint_type = here_are;
  response.cluster_id = here.log_dirs.cluster_id();
  response.controller_id = view.controller();
  response.brokers = nodes;
  if (asked->include_cluster_authorized_operations) {
    response.cluster_authorized_operations = authorized_cluster_operations(request);
  }
  request.respond(response);
}

}  // namespace pelton::broker::describe_cluster_api
