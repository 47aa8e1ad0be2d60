// AddOffsetsToTxn: adds a group's partition of __consumer_offsets to a transaction.

#include "proto/messages/add_offsets_to_txn.h"

#include <string>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::add_offsets_to_txn_api {
namespace {

using proto::AddOffsetsToTxnRequest;
using proto::ErrorCode;

constexpr int16_t kProducerFencedFrom = 2;

void respond(Request& request, ErrorCode error) {
  if (request.version() < kProducerFencedFrom) error = transaction::without_producer_fenced(error);
  request.respond_error<proto::AddOffsetsToTxnResponse>(error);
}

// If the topic does not exist yet, the client's FindCoordinator request creates it with the configured size.
int32_t offsets_partition_of(const BrokerShard& here, std::string_view group_id) {
  auto place = coordinator::place_of(*here.catalog, kOffsetsTopic, group_id);
  return place ? place->partition : coordinator_partition_of(group_id, here.config.offsets_topic_num_partitions);
}

void add(BrokerShard& here, Request& request) {
  const auto& body = *static_cast<AddOffsetsToTxnRequest*>(request.state);
  transaction::AddCall call{.producer = {body.producer_id.value, body.producer_epoch}};
  call.partitions.push_back({std::string(kOffsetsTopic), offsets_partition_of(here, body.group_id)});
  here.services->transactions.submit(body.transactional_id, std::move(call),
                                     [&request](ErrorCode error, coordinator::Producer) { respond(request, error); });
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<AddOffsetsToTxnRequest>();
  if (body == nullptr) return;
  if (!authorize(request, Operation::kWrite, ResourceType::kTransactionalId, body->transactional_id))
    return respond(request, ErrorCode::kTransactionalIdAuthorizationFailed);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, body->group_id))
    return respond(request, ErrorCode::kGroupAuthorizationFailed);
  if (body->transactional_id.empty()) return respond(request, ErrorCode::kInvalidRequest);
  request.state = body;
  if (!coordinator::route(here, request, kTransactionsTopic, body->transactional_id, &add))
    respond(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::add_offsets_to_txn_api
