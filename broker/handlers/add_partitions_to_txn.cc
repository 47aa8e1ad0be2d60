// AddPartitionsToTxn: adds partitions to a transaction, or verifies that they are part of it. Clients send versions 0-3
// for one transaction. Brokers send later versions, whose transactions are processed one after another.

#include "proto/messages/add_partitions_to_txn.h"

#include <cstddef>
#include <span>
#include <string>
#include <utility>

#include "broker/auth/authorize.h"
#include "broker/coordinator/coordinator_lookup.h"
#include "broker/handlers/handlers.h"
#include "broker/metadata/well_known.h"
#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"
#include "broker/transaction/transaction_shard.h"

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

struct Progress {
  std::span<Transaction> transactions;
  std::span<Result> results;
  std::span<bool> rejected;  // The result of such a transaction is final without its coordinator.
  size_t at = 0;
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

void respond(Request& request, std::span<Result> results) {
  AddPartitionsToTxnResponse response;
  if (from_broker(request)) {
    response.results_by_transaction = results;
  } else {
    response.results_by_topic_v3_and_below = results.front().topic_results;
  }
  request.respond(response);
}

void process_next(BrokerShard& here, Request& request);

void finish_transaction(BrokerShard& here, Request& request, ErrorCode error) {
  Progress& progress = progress_of(request);
  if (request.version() < kProducerFencedFrom) error = transaction::without_producer_fenced(error);
  if (error != ErrorCode::kNone) set_errors(progress.results[progress.at], error);
  ++progress.at;
  process_next(here, request);
}

void verify(BrokerShard& here, Request& request, Producer producer, Result& result) {
  auto found = here.transactions->find(result.transactional_id);
  if (found.error != ErrorCode::kNone) return finish_transaction(here, request, found.error);
  for (TopicResult& topic : result.topic_results) {
    for (PartitionResult& partition : topic.results_by_partition) {
      partition.partition_error_code = proto::wire(found.coordinator->verify(
          result.transactional_id, producer, {std::string(topic.name), partition.partition_index}));
    }
  }
  found.coordinator->when_committed(result.transactional_id,
                                    [&here, &request](ErrorCode error) { finish_transaction(here, request, error); });
}

void on_coordinator(BrokerShard& here, Request& request) {
  Progress& progress = progress_of(request);
  const Transaction& wanted = progress.transactions[progress.at];
  Producer producer{wanted.producer_id.value, wanted.producer_epoch};
  if (wanted.verify_only) return verify(here, request, producer, progress.results[progress.at]);
  transaction::AddCall call{.producer = producer};
  if (from_broker(request)) call.client_version = transaction::kEpochBumpVersion;
  for (const auto& topic : wanted.topics) {
    for (int32_t index : topic.partitions) call.partitions.push_back({std::string(topic.name), index});
  }
  // The call may be parked, and must not keep memory for partitions that the request repeats.
  transaction::sort_distinct(call.partitions);
  call.partitions.shrink_to_fit();
  here.transactions->submit(wanted.transactional_id, std::move(call),
                            [&here, &request](ErrorCode error, Producer) { finish_transaction(here, request, error); });
}

void process_next(BrokerShard& here, Request& request) {
  Progress& progress = progress_of(request);
  for (; progress.at < progress.results.size(); ++progress.at) {
    if (progress.rejected[progress.at]) continue;
    Result& result = progress.results[progress.at];
    if (!from_broker(request)) {
      if (coordinator::route(here, request, kTransactionsTopic, result.transactional_id, &on_coordinator)) return;
    } else if (auto place = coordinator::place_of(*here.catalog, kTransactionsTopic, result.transactional_id)) {
      return request.hop(place->shard, &on_coordinator);
    }
    set_errors(result, ErrorCode::kNotCoordinator);
  }
  respond(request, progress.results);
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
  auto& progress = request.make_state<Progress>(transactions, arena.array<Result>(transactions.size()),
                                                arena.array<bool>(transactions.size()));
  request.state = &progress;
  for (size_t i = 0; i < transactions.size(); ++i) {
    progress.results[i] = empty_result(arena, transactions[i]);
    progress.rejected[i] = !check(here, request, progress.results[i]);
  }
  process_next(here, request);
}

}  // namespace pelton::broker::add_partitions_to_txn_api
