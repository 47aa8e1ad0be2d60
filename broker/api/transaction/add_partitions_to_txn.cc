// AddPartitionsToTxn: adds partitions to a transaction, or verifies that they are part of it. Clients send versions 0-3
// for one transaction. Brokers send later versions, whose transactions run in parallel.

#include "proto/messages/add_partitions_to_txn.h"

#include <cstddef>
#include <span>
#include <string>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::add_partitions_to_txn_api {
namespace {

using coordinator::Producer;
using proto::AddPartitionsToTxnRequest;
using proto::AddPartitionsToTxnResponse;
using proto::ErrorCode;
using Transaction = AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction;
using Result = AddPartitionsToTxnResponse::AddPartitionsToTxnResult;
using TopicResult = AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult;
using PartitionResult = AddPartitionsToTxnResponse::AddPartitionsToTxnPartitionResult;

constexpr int16_t kProducerFencedFrom = 2;
constexpr int16_t kBrokerVersionsFrom = 4;

// One transaction, and the partition of __transaction_state that coordinates it.
struct Slot : FanOut<Slot>::SlotBase {
  static void explain_wait(BrokerShard& owner, Wait& wait, uint64_t since_ns) {
    wait.cause = WaitCause::kCoordinator;
    coordinator::explain_wait(owner, wait, since_ns);
  }

  Uuid topic_id;
  int32_t index = 0;
  Request* request = nullptr;
  const Transaction* wanted = nullptr;
  Result* result = nullptr;
};

struct Progress {
  std::span<Result> results;
  std::span<Slot> slots;
};

Progress& progress_of(Request& request) { return *static_cast<Progress*>(request.state); }

bool from_broker(const Request& request) { return request.version() >= kBrokerVersionsFrom; }

Result empty_result(proto::Arena& arena, const Transaction& transaction) {
  Result result{transaction.transactional_id, arena.array<TopicResult>(transaction.topics.size())};
  for (size_t t = 0; t < transaction.topics.size(); ++t) {
    std::span<int32_t> indexes = transaction.topics[t].partitions;
    result.topic_results[t] = {transaction.topics[t].name, arena.array<PartitionResult>(indexes.size())};
    for (size_t p = 0; p < indexes.size(); ++p) result.topic_results[t].results_by_partition[p] = {indexes[p], 0};
  }
  return result;
}

// With `keep_errors`, a partition that already has an error keeps it.
void set_errors(Result& result, ErrorCode error, bool keep_errors = false) {
  for (TopicResult& topic : result.topic_results) {
    for (PartitionResult& partition : topic.results_by_partition) {
      if (!keep_errors || partition.partition_error_code == 0) partition.partition_error_code = proto::wire(error);
    }
  }
}

// Returns whether every partition exists and may be written. Otherwise none is added.
bool check_partitions(const BrokerShard& here, const Request& request, Result& result) {
  bool valid = true;
  for (TopicResult& topic : result.topic_results) {
    bool allowed = from_broker(request) || (!is_internal_topic(topic.name) &&
                                            authorize(request, Operation::kWrite, ResourceType::kTopic, topic.name));
    const TopicInfo* info = here.catalog->find(topic.name);
    for (PartitionResult& partition : topic.results_by_partition) {
      if (allowed && info != nullptr && info->partition(partition.partition_index) != nullptr) continue;
      partition.partition_error_code =
          proto::wire(allowed ? ErrorCode::kUnknownTopicOrPartition : ErrorCode::kTopicAuthorizationFailed);
      valid = false;
    }
  }
  if (!valid) set_errors(result, ErrorCode::kOperationNotAttempted, true);
  return valid;
}

// Returns whether the transaction goes to its coordinator.
bool check(const BrokerShard& here, const Request& request, Result& result) {
  if (!from_broker(request) &&
      !authorize(request, Operation::kWrite, ResourceType::kTransactionalId, result.transactional_id)) {
    set_errors(result, ErrorCode::kTransactionalIdAuthorizationFailed);
    return false;
  }
  if (!check_partitions(here, request, result)) return false;
  if (result.transactional_id.empty()) set_errors(result, ErrorCode::kInvalidRequest);
  return !result.transactional_id.empty();
}

void respond(Request& request) {
  std::span<Result> results = progress_of(request).results;
  AddPartitionsToTxnResponse response;
  if (from_broker(request)) {
    response.results_by_transaction = results;
  } else {
    response.results_by_topic_v3_and_below = results.front().topic_results;
  }
  request.respond(response);
}

void finish_transaction(Slot& slot, ErrorCode error) {
  if (slot.request->version() < kProducerFencedFrom) error = transaction::without_producer_fenced(error);
  if (error != ErrorCode::kNone) set_errors(*slot.result, error);
  return from_broker(*slot.request) ? FanOut<Slot>::finish(slot) : respond(*slot.request);
}

void verify(transaction::TransactionCoordinator& owner, Slot& slot, Producer producer) {
  Result& result = *slot.result;
  ErrorCode rejection = ErrorCode::kNone;
  for (TopicResult& topic : result.topic_results) {
    for (PartitionResult& partition : topic.results_by_partition) {
      const ErrorCode error =
          owner.verify(result.transactional_id, producer, {std::string(topic.name), partition.partition_index});
      partition.partition_error_code = proto::wire(error);
      if (error != ErrorCode::kNone) rejection = error;
    }
  }
  owner.when_confirmed(result.transactional_id, rejection,
                       [&slot](ErrorCode error) { finish_transaction(slot, error); });
}

void on_coordinator(BrokerShard& here, Slot& slot) {
  const Transaction& wanted = *slot.wanted;
  auto found = here.services->transactions.find(wanted.transactional_id);
  if (found.error != ErrorCode::kNone) return finish_transaction(slot, found.error);
  Producer producer{wanted.producer_id.value, wanted.producer_epoch};
  if (wanted.verify_only) return verify(*found.coordinator, slot, producer);
  transaction::AddCall call{.producer = producer};
  if (from_broker(*slot.request)) {
    call.client_version = transaction::kEpochBumpVersion;
    // The producers of another broker share its connection, so its calls must not be parked until markers are written.
    const transaction::TransactionMetadata* current = found.coordinator->find(wanted.transactional_id);
    if (here.config.cluster.has_other_brokers() && current != nullptr && current->ending()) {
      return verify(*found.coordinator, slot, producer);
    }
  }
  for (const auto& topic : wanted.topics) {
    for (int32_t index : topic.partitions) call.partitions.push_back({std::string(topic.name), index});
  }
  // The call may be parked, and must not keep memory for partitions that the request repeats.
  transaction::sort_distinct(call.partitions);
  call.partitions.shrink_to_fit();
  found.coordinator->submit(wanted.transactional_id, std::move(call),
                            [&slot](ErrorCode error, Producer) { finish_transaction(slot, error); });
}

// A slot that gets no shard has its final result.
void place_slot(const BrokerShard& here, Slot& slot) {
  if (!check(here, *slot.request, *slot.result)) return;
  auto place = coordinator::place_of(*here.catalog, kTransactionsTopic, slot.wanted->transactional_id);
  if (!place) return set_errors(*slot.result, ErrorCode::kNotCoordinator);
  slot.topic_id = place->topic_id;
  slot.index = place->partition;
  slot.shard = place->shard;
}

void start(BrokerShard& here, Request& request, std::span<Slot> slots) {
  if (from_broker(request)) {
    auto run = [](BrokerShard& owner, Slot& slot) {
      on_coordinator(owner, slot);
      return false;
    };
    auto done = [](BrokerShard&, Request& finished) { respond(finished); };
    return request.make_state<FanOut<Slot>>(here, request, +run, +done).start(slots);
  }
  if (slots.front().shard == kNoShard) return respond(request);
  coordinator::route(here, request, kTransactionsTopic, slots.front().wanted->transactional_id,
                     [](BrokerShard& owner, Request& routed) { on_coordinator(owner, progress_of(routed).slots[0]); });
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<AddPartitionsToTxnRequest>();
  if (body == nullptr) return;
  proto::Arena& arena = request.arena();
  std::span<Transaction> transactions = body->transactions;
  if (!from_broker(request)) {
    transactions = arena.array<Transaction>(1);
    transactions[0] = {body->v3_and_below_transactional_id, body->v3_and_below_producer_id,
                       body->v3_and_below_producer_epoch, false, body->v3_and_below_topics};
  } else if (!authorize(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource)) {
    AddPartitionsToTxnResponse response;
    response.error_code = proto::wire(ErrorCode::kClusterAuthorizationFailed);
    return request.respond(response);
  }
  size_t count = transactions.size();
  if (!answer_has_room(arena, count * (sizeof(Result) + sizeof(Slot)))) {
    return request.close_connection("too many transactions in one AddPartitionsToTxn request");
  }
  auto& progress = request.make_state<Progress>(arena.array<Result>(count), request.make_states<Slot>(count));
  request.state = &progress;
  for (size_t i = 0; i < count; ++i) {
    progress.results[i] = empty_result(arena, transactions[i]);
    Slot& slot = progress.slots[i];
    slot.request = &request;
    slot.wanted = &transactions[i];
    slot.result = &progress.results[i];
    place_slot(here, slot);
  }
  start(here, request, progress.slots);
}

}  // namespace pelton::broker::add_partitions_to_txn_api
