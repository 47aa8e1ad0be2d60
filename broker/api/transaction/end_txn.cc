// EndTxn: commits or aborts a transaction. The response follows the Prepare record, and the markers follow later.

#include "proto/messages/end_txn.h"

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::end_txn_api {
namespace {

using coordinator::Producer;
using proto::EndTxnRequest;
using proto::ErrorCode;

constexpr int16_t kProducerFencedFrom = 2;
constexpr int16_t kEpochBumpFrom = 5;

void respond(Request& request, ErrorCode error, Producer producer = {}) {
  if (request.version() < kProducerFencedFrom) error = transaction::without_producer_fenced(error);
  proto::EndTxnResponse response;
  response.error_code = proto::wire(error);
  if (request.version() >= kEpochBumpFrom) {
    response.producer_id = proto::ProducerId(producer.id);
    response.producer_epoch = producer.epoch;
  }
  request.respond(response);
}

void end(BrokerShard& here, Request& request) {
  const auto& body = *static_cast<EndTxnRequest*>(request.state);
  transaction::EndCall call{.producer = {body.producer_id.value, body.producer_epoch}, .commit = body.committed};
  if (request.version() >= kEpochBumpFrom) call.client_version = transaction::kEpochBumpVersion;
  here.services->transactions.submit(body.transactional_id, call, [&request](ErrorCode error, Producer producer) {
    respond(request, error, producer);
  });
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<EndTxnRequest>();
  if (body == nullptr) return;
  if (!authorize(request, Operation::kWrite, ResourceType::kTransactionalId, body->transactional_id))
    return respond(request, ErrorCode::kTransactionalIdAuthorizationFailed);
  if (body->transactional_id.empty()) return respond(request, ErrorCode::kInvalidRequest);
  request.state = body;
  if (!coordinator::route(here, request, kTransactionsTopic, body->transactional_id, &end))
    respond(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::end_txn_api
