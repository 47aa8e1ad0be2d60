// Produce: looks at each partition's batch on the connection's shard (large compressed ones on a helper
// thread), appends on the owner's, answers when the batches are written (acks=1) or committed (acks=all).

#include "broker/auth/authorize.h"
#include "broker/handlers/handlers.h"
#include "broker/net/postponed_produce.h"
#include "broker/produce/batch_check.h"
#include "broker/produce/produce_answer.h"
#include "broker/produce/produce_append.h"
#include "broker/produce/produce_job.h"
#include "broker/produce/produce_shard.h"
#include "broker/produce/produce_state.h"
#include "broker/quota/connection_quota.h"
#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"

namespace pelton::broker::produce_api {
namespace {

using proto::BatchView;
using proto::ErrorCode;
using proto::ProduceRequest;

constexpr int16_t kFirstVersionWithTopicIds = 13;
// May write to internal topics: Apache Kafka's own tools use it.
constexpr std::string_view kAdminClientId = "__admin_client";

using FoundTopic = Result<const TopicInfo*, ErrorCode>;

// The permission is checked first, so that the error does not reveal whether a forbidden topic exists.
FoundTopic find_topic(const BrokerShard& here, const Request& request, const ProduceRequest::TopicProduceData& topic) {
  bool by_id = request.version() >= kFirstVersionWithTopicIds;
  const TopicInfo* info = by_id ? here.catalog->find(topic.topic_id) : here.catalog->find(topic.name);
  if (by_id && info == nullptr) return std::unexpected(ErrorCode::kUnknownTopicId);
  if (!authorize(request, Operation::kWrite, ResourceType::kTopic, by_id ? info->name : topic.name))
    return std::unexpected(ErrorCode::kTopicAuthorizationFailed);
  if (info == nullptr) return std::unexpected(ErrorCode::kUnknownTopicOrPartition);
  return info;
}

void locate(const Request& request, const FoundTopic& topic, ProduceSlot& slot) {
  if (!topic) return slot.refuse(topic.error());
  const TopicInfo* info = *topic;
  if (info->internal && request.client_id() != kAdminClientId)
    return slot.refuse(ErrorCode::kInvalidTopicException, "the topic is internal to the broker");
  const PartitionInfo* partition = info->partition(slot.index);
  if (partition == nullptr) return slot.refuse(ErrorCode::kUnknownTopicOrPartition);
  slot.topic = info;
  slot.topic_id = info->id;
  slot.shard = partition->shard;
}

// Finds the partitions and cuts out the batches.
void locate_all(ProduceState& state, bool transaction_allowed) {
  size_t next = 0;
  Bytes body = state.request.body();
  for (const auto& topic : state.asked.topic_data) {
    FoundTopic found = transaction_allowed ? find_topic(state.home, state.request, topic)
                                           : std::unexpected(ErrorCode::kTransactionalIdAuthorizationFailed);
    for (const auto& partition : topic.partition_data) {
      ProduceSlot& slot = state.slots[next++];
      slot.index = partition.index;
      slot.acks = state.asked.acks;
      slot.version = state.request.version();
      slot.timeout_ms = state.asked.timeout_ms;
      locate(state.request, found, slot);
      if (slot.shard == kNoShard) continue;
      Bytes records = partition.records.bytes;
      size_t at = records.empty() ? 0 : static_cast<size_t>(records.data() - body.data());
      slot.batch = state.request.body().subspan(at, records.size());
      check_frame(slot, state.request.version());
    }
  }
}

// Bytes that are no batch of this format are not, whatever bits they have.
bool is_transactional(Bytes records) {
  auto size = proto::peek_batch_size(records);
  return size && *size <= records.size() && BatchView(records).transactional();
}

bool has_transactional(const ProduceRequest& asked) {
  for (const auto& topic : asked.topic_data)
    for (const auto& partition : topic.partition_data)
      if (is_transactional(partition.records.bytes)) return true;
  return false;
}

// Transactional batches need a transactional id that the client may write. The batch header decides, because a client
// can omit the id from the request.
bool may_write_transactional(const ProduceState& state) {
  if (!has_transactional(state.asked)) return true;
  const auto& id = state.asked.transactional_id;
  return id && authorize(state.request, Operation::kWrite, ResourceType::kTransactionalId, *id);
}

// The transactional batches of a request belong to one producer.
bool has_several_producers(const ProduceState& state) {
  const ProduceSlot* first = nullptr;
  for (const ProduceSlot& slot : state.slots) {
    if (slot.shard == kNoShard || slot.superseded) continue;
    BatchView batch{Bytes(slot.batch)};
    if (!batch.transactional() || !batch.has_producer_id()) continue;
    if (first == nullptr) {
      first = &slot;
      continue;
    }
    BatchView other{Bytes(first->batch)};
    if (batch.producer_id() != other.producer_id() || batch.producer_epoch() != other.producer_epoch())
      return true;
  }
  return false;
}

// What concerns every batch, or the whole request.
void check_request(ProduceState& state) {
  bool several_producers = has_several_producers(state);
  bool acks_known = state.asked.acks >= -1 && state.asked.acks <= 1;
  for (ProduceSlot& slot : state.slots) {
    if (several_producers) {
      slot.refuse(ErrorCode::kInvalidProducerIdMapping,
                  "all transactional batches in a request must have the same producer");
    } else if (slot.superseded) {
      slot.shard = kNoShard;
    } else if (!acks_known && slot.shard != kNoShard) {
      slot.refuse(ErrorCode::kInvalidRequiredAcks);
    }
  }
}

void check_batch(ProduceState& state, ProduceSlot& slot) {
  const storage::LogConfig& config = slot.topic->log_config;
  check_header(slot, config);
  if (slot.error != ErrorCode::kNone) return;
  if (BatchView(slot.batch).transactional()) {
    slot.transactional_id = state.asked.transactional_id.value_or(std::string_view());
    // A commit is acknowledged before its markers are written, so the batches before it must be durable already.
    if (slot.acks == 1) slot.acks = -1;
  }
  prepare_slot(state, slot, config);
}

void append_all(ProduceOrder::Place& place) {
  auto& state = static_cast<ProduceState&>(place);
  if (state.asked.acks == -1) ++state.home.delayed_produces;
  state.request
      .make_state<FanOut<ProduceSlot>>(state.home, state.request, &append_slot, &answer_produce)
      .start(state.slots);
}

void produce(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ProduceRequest>();
  if (asked == nullptr) return;
  if (request.quota != nullptr) request.quota->charge_produce(here, request, asked->acks);
  size_t count = 0;
  for (const auto& topic : asked->topic_data) count += topic.partition_data.size();
  auto slots = request.make_states<ProduceSlot>(count);
  auto& state = request.make_state<ProduceState>(here, request, *asked, slots);
  request.state = &state;
  state.start = &append_all;
  state.connection = request.connection().id;
  locate_all(state, may_write_transactional(state));
  mark_superseded(state);
  check_request(state);
  for (ProduceSlot& slot : slots)
    if (slot.shard != kNoShard) check_batch(state, slot);
  ProduceOrder& order = here.produce->order();
  if (state.pending_jobs == 0 && order.free(state.connection)) return append_all(state);
  order.enter(state);
  if (state.pending_jobs == 0) order.ready(state);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (request.quota == nullptr || !postpone_produce(here, request, &produce)) produce(here, request);
}

}  // namespace pelton::broker::produce_api
