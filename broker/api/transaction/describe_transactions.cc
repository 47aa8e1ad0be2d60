// DescribeTransactions: the committed state of transactional ids. Each id is a piece of deferred work.

#include "proto/messages/describe_transactions.h"

#include <cstddef>
#include <span>
#include <string_view>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::describe_transactions_api {
namespace {

using proto::DescribeTransactionsResponse;
using proto::ErrorCode;
using transaction::TransactionMetadata;
using Description = DescribeTransactionsResponse::TransactionState;
using TopicData = DescribeTransactionsResponse::TopicData;

struct Progress {
  explicit Progress(Request& request) : size(request) {}
  LargeAnswer size;
  std::span<Description> descriptions;
  size_t at = 0;
  bool has_waited = false;  // This refers to the id at `at`.
};

Progress& progress_of(Request& request) { return *static_cast<Progress*>(request.state); }

void set_error(Description& description, ErrorCode error) {
  description = {.error_code = proto::wire(error), .transactional_id = description.transactional_id};
}

size_t topic_bytes(const TransactionMetadata& metadata) {
  size_t bytes = 0;
  transaction::for_each_topic(metadata.partitions, [&](std::string_view topic, auto partitions) {
    bytes += sizeof(TopicData) + topic.size() + partitions.size() * sizeof(int32_t);
  });
  return bytes;
}

void describe(Request& request, const TransactionMetadata& metadata, Description& description) {
  proto::Arena& arena = request.arena();
  description.transaction_state = to_string(metadata.state);
  description.transaction_timeout_ms = metadata.timeout_ms;
  description.transaction_start_time_ms = metadata.start_ms;
  description.producer_id = proto::ProducerId(metadata.producer.id);
  description.producer_epoch = metadata.producer.epoch;
  size_t count = 0;
  transaction::for_each_topic(metadata.partitions, [&](std::string_view, auto) { ++count; });
  std::span<TopicData> topics = arena.array<TopicData>(count);
  count = 0;
  transaction::for_each_topic(metadata.partitions, [&](std::string_view topic, auto partitions) {
    if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, topic)) return;
    TopicData& data = topics[count++] = {arena.copy(topic), arena.array<int32_t>(partitions.size())};
    for (size_t i = 0; i < partitions.size(); ++i) data.partitions[i] = partitions[i].index;
  });
  description.topics = topics.first(count);
}

void describe_next(BrokerShard& here, Request& request);

void finish_id(BrokerShard& here, Request& request, ErrorCode error) {
  Progress& progress = progress_of(request);
  if (error != ErrorCode::kNone) set_error(progress.descriptions[progress.at], error);
  ++progress.at;
  progress.has_waited = false;
  describe_next(here, request);
}

void on_coordinator(BrokerShard& here, Request& request) {
  Progress& progress = progress_of(request);
  Description& description = progress.descriptions[progress.at];
  auto found = here.services->transactions.find(description.transactional_id);
  if (found.error != ErrorCode::kNone) return finish_id(here, request, found.error);
  // The client may have sent a change directly before this request, and must then see it.
  if (!progress.has_waited && found.coordinator->is_about_to_change(description.transactional_id)) {
    progress.has_waited = true;
    return found.coordinator->when_committed(description.transactional_id,
                                             [&here, &request](ErrorCode) { describe_next(here, request); });
  }
  if (const TransactionMetadata* metadata = found.coordinator->find_committed(description.transactional_id)) {
    size_t bytes = topic_bytes(*metadata);
    if (progress.size.must_begin(bytes)) return progress.size.begin(&describe_next);
    if (!progress.size.has_room(bytes)) return finish_id(here, request, ErrorCode::kInvalidRequest);
    progress.size.grow(bytes);
    describe(request, *metadata, description);
  } else {
    set_error(description, ErrorCode::kTransactionalIdNotFound);
  }
  finish_id(here, request, ErrorCode::kNone);
}

void describe_next(BrokerShard& here, Request& request) {
  Progress& progress = progress_of(request);
  for (; progress.at < progress.descriptions.size(); ++progress.at) {
    Description& description = progress.descriptions[progress.at];
    if (description.error_code != 0) continue;
    if (auto place = coordinator::place_of(*here.catalog, kTransactionsTopic, description.transactional_id))
      return coordinator::continue_on(request, place->shard, &on_coordinator);
    set_error(description, ErrorCode::kNotCoordinator);
  }
  DescribeTransactionsResponse response;
  response.transaction_states = progress.descriptions;
  request.respond_large(response);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<proto::DescribeTransactionsRequest>();
  if (body == nullptr) return;
  auto& progress = request.make_state<Progress>(request);
  request.state = &progress;
  progress.descriptions = request.arena().array<Description>(body->transactional_ids.size());
  for (size_t i = 0; i < progress.descriptions.size(); ++i) {
    Description& description = progress.descriptions[i];
    description.transactional_id = body->transactional_ids[i];
    if (!authorize(request, Operation::kDescribe, ResourceType::kTransactionalId, description.transactional_id)) {
      set_error(description, ErrorCode::kTransactionalIdAuthorizationFailed);
    } else if (description.transactional_id.empty()) {
      set_error(description, ErrorCode::kInvalidRequest);
    }
  }
  describe_next(here, request);
}

}  // namespace pelton::broker::describe_transactions_api
