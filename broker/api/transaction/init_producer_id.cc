// InitProducerId: a new id for an idempotent producer, or the id and next epoch of a transactional id.

#include "proto/messages/init_producer_id.h"

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::init_producer_id_api {
namespace {

using coordinator::Producer;
using proto::ErrorCode;
using proto::InitProducerIdRequest;
using proto::InitProducerIdResponse;

constexpr int16_t kProducerFencedFrom = 4;

struct State : ProducerIdWaiter {
  Request* request = nullptr;
  ErrorCode unavailable = ErrorCode::kCoordinatorNotAvailable;
};

void respond(Request& request, ErrorCode error, Producer producer = {}) {
  if (request.version() < kProducerFencedFrom) error = transaction::without_producer_fenced(error);
  InitProducerIdResponse response;
  response.error_code = static_cast<int16_t>(error);
  response.producer_id = proto::ProducerId(producer.id);
  response.producer_epoch = producer.epoch;
  request.respond(response);
}

void on_producer_id(void* owner, ErrorCode error, int64_t producer_id) {
  Request& request = *static_cast<State*>(owner)->request;
  // Whatever kept the block from being written, clients know this one and try again.
  if (error != ErrorCode::kNone) return respond(request, static_cast<State*>(owner)->unavailable);
  respond(request, error, {producer_id, 0});
}

void ask_for_id(BrokerShard& here, Request& request) {
  here.services->controller.next_producer_id(*static_cast<State*>(request.state));
}

void init_on_coordinator(BrokerShard& here, Request& request) {
  const auto& body = *static_cast<InitProducerIdRequest*>(request.state);
  transaction::InitCall call{.timeout_ms = body.transaction_timeout_ms};
  if (body.producer_id.value != transaction::kNoProducerId)
    call.expected = Producer{body.producer_id.value, body.producer_epoch};
  here.services->transactions.submit(*body.transactional_id, call,
                            [&request](ErrorCode error, Producer producer) { respond(request, error, producer); });
}

void init_transactional(BrokerShard& here, Request& request, InitProducerIdRequest& body) {
  if (!authorize(request, Operation::kWrite, ResourceType::kTransactionalId, *body.transactional_id))
    return respond(request, ErrorCode::kTransactionalIdAuthorizationFailed);
  // Apache Kafka responds in the same way while two-phase commit is disabled.
  if (body.enable2_pc) return respond(request, ErrorCode::kTransactionalIdAuthorizationFailed);
  if (body.keep_prepared_txn) return respond(request, ErrorCode::kUnsupportedVersion);
  bool has_id = body.producer_id.value != transaction::kNoProducerId;
  if (has_id != (body.producer_epoch != transaction::kNoEpoch) || body.transactional_id->empty())
    return respond(request, ErrorCode::kInvalidRequest);
  if (body.transaction_timeout_ms <= 0 || body.transaction_timeout_ms > here.config.transactions.max_timeout_ms)
    return respond(request, ErrorCode::kInvalidTransactionTimeout);
  request.state = &body;
  if (!coordinator::route(here, request, kTransactionsTopic, *body.transactional_id, &init_on_coordinator))
    respond(request, ErrorCode::kNotCoordinator);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<InitProducerIdRequest>();
  if (asked == nullptr) return;
  if (asked->transactional_id) return init_transactional(here, request, *asked);
  if (!authorize_any(request, Operation::kWrite, ResourceType::kTopic) &&
      !authorize(request, Operation::kIdempotentWrite, ResourceType::kCluster, kClusterResource)) {
    return respond(request, ErrorCode::kClusterAuthorizationFailed);
  }
  if ((asked->producer_id.value < 0) != (asked->producer_epoch < 0)) {
    return respond(request, ErrorCode::kInvalidRequest);
  }
  State& state = request.make_state<State>();
  state.owner = &state;
  state.ready = on_producer_id;
  state.request = &request;
  // Apache Kafka gives this error while it waits for the controller. Clients retry it without a coordinator lookup.
  if (!here.config.cluster.owns_metadata_log()) state.unavailable = ErrorCode::kCoordinatorLoadInProgress;
  request.state = &state;
  request.hop(kCatalogShard, ask_for_id);
}

}  // namespace pelton::broker::init_producer_id_api
