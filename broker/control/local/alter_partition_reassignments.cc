// AlterPartitionReassignments: the only assignment there can be is the one there is. So no reassignment is ever
// under way, and whatever asks for another broker is refused.

#include "proto/messages/alter_partition_reassignments.h"

#include "broker/control/local/local_handlers.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::alter_partition_reassignments_api {
namespace {

using proto::AlterPartitionReassignmentsRequest;
using proto::AlterPartitionReassignmentsResponse;
using proto::ErrorCode;
using Asked = AlterPartitionReassignmentsRequest::ReassignablePartition;
using TopicAnswer = AlterPartitionReassignmentsResponse::ReassignableTopicResponse;
using PartitionAnswer = AlterPartitionReassignmentsResponse::ReassignablePartitionResponse;

struct Outcome {
  ErrorCode error = ErrorCode::kNone;
  std::string_view why;
};

Outcome reassign(const BrokerShard& here, const Request& request, const TopicInfo* topic, const Asked& asked) {
  if (topic == nullptr) return {ErrorCode::kUnknownTopicOrPartition, "the topic does not exist"};
  if (topic->partition(asked.partition_index) == nullptr) {
    return {ErrorCode::kUnknownTopicOrPartition, "the partition does not exist"};
  }
  if (!asked.replicas) return {ErrorCode::kNoReassignmentInProgress, "no reassignment is in progress"};
  if (asked.replicas->empty()) return {ErrorCode::kInvalidReplicaAssignment, "the assignment names no broker"};
  for (size_t i = 0; i < asked.replicas->size(); ++i) {
    if (persisted_id(request.connection(), here.config, (*asked.replicas)[i].value) != here.config.node_id) {
      return {ErrorCode::kInvalidReplicaAssignment, "the assignment names a broker that is not registered"};
    }
    if (i > 0) return {ErrorCode::kInvalidReplicaAssignment, "the assignment names a broker twice"};
  }
  return {};
}

}  // namespace

void handle(BrokerShard& here, ChangePlanner&, Request& request) {
  const auto* asked = request.decode<AlterPartitionReassignmentsRequest>();
  if (asked == nullptr) return;
  AlterPartitionReassignmentsResponse response;
  response.allow_replication_factor_change = asked->topics.empty() || asked->allow_replication_factor_change;
  response.error_message = std::nullopt;
  const Outcome denied{ErrorCode::kClusterAuthorizationFailed, "not authorized to reassign partitions"};
  bool allowed = authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource);
  if (!allowed) {
    response.allow_replication_factor_change = true;
    response.error_code = proto::wire(denied.error);
    response.error_message = denied.why;
  }
  auto topics = request.arena().array<TopicAnswer>(asked->topics.size());
  for (size_t i = 0; i < topics.size(); ++i) {
    const auto& named = asked->topics[i];
    const TopicInfo* topic = here.catalog->find(std::string_view(named.name));
    auto partitions = request.arena().array<PartitionAnswer>(named.partitions.size());
    for (size_t j = 0; j < partitions.size(); ++j) {
      Outcome outcome = allowed ? reassign(here, request, topic, named.partitions[j]) : denied;
      partitions[j].partition_index = named.partitions[j].partition_index;
      partitions[j].error_code = static_cast<int16_t>(outcome.error);
      partitions[j].error_message = std::nullopt;
      if (outcome.error != ErrorCode::kNone) partitions[j].error_message = outcome.why;
    }
    topics[i] = {.name = named.name, .partitions = partitions};
  }
  response.responses = topics;
  request.respond_large(response);
}

}  // namespace pelton::broker::alter_partition_reassignments_api
