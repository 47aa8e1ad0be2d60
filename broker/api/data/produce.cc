// Produce: looks at each partition's batch on the connection's shard (large compressed ones on a helper
// thread), appends on the owner's, answers when the batches are written (acks=1) or committed (acks=all).

#include <algorithm>
#include <span>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/common/waits.h"
#include "broker/core/request/request.h"
#include "broker/core/request/request_events.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/batch_check.h"
#include "broker/data/produce/commit_gather.h"
#include "broker/data/produce/output_watch.h"
#include "broker/data/produce/produce_answer.h"
#include "broker/data/produce/produce_append.h"
#include "broker/data/produce/produce_job.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/data/produce/produce_state.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/postponed_produce.h"
#include "broker/security/auth/authorize.h"
#include "broker/security/quota/connection_quota.h"
#include "reactor/base/duration.h"
#include "storage/log/write/journal.h"

namespace pelton::broker::produce_api {
namespace {

using proto::BatchView;
using proto::ErrorCode;
using proto::ProduceRequest;

constinit EventKind outdated_batch_event{"outdated_batch", "Rejected the records of an outdated client"};

// Responses before version 8 have no error message, so only the log can explain these two results of check_frame().
void log_if_outdated(const Request& request, const ProduceSlot& slot) {
  const auto size = proto::peek_batch_size(slot.batch);
  const bool old_format = !size && size.error() == proto::BatchError::kOldMagic;
  if ((!old_format && slot.error != ErrorCode::kUnsupportedCompressionType) || !outdated_batch_event.admit()) return;
  log_event_of(&request, outdated_batch_event,
               {{"topic", slot.topic->name}, {"api_version", request.version()}, {"reason", slot.message}});
}

constexpr int16_t kFirstVersionWithTopicIds = 13;
// May write to internal topics: Apache Kafka's own tools use it.
constexpr std::string_view kAdminClientId = "__admin_client";
// Every shard processes this many refused batches of a request at most.
constexpr size_t kMaxReportedRefusals = 4096;

using FoundTopic = Result<const TopicInfo*, ErrorCode>;

// The permission is checked first, so that the error does not reveal whether a forbidden topic exists.
FoundTopic find_topic(const ProduceState& state, const ProduceRequest::TopicProduceData& topic) {
  if (!state.may_write) return std::unexpected(ErrorCode::kTransactionalIdAuthorizationFailed);
  const Request& request = state.request;
  bool by_id = request.version() >= kFirstVersionWithTopicIds;
  const TopicInfo* info = by_id ? state.catalog->find(topic.topic_id) : state.catalog->find(topic.name);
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
  slot.topic_id = info->id;
  const PartitionInfo* partition = info->partition(slot.index);
  if (partition == nullptr) return slot.refuse(ErrorCode::kUnknownTopicOrPartition);
  slot.topic = info;
  slot.synced = info->log_config.synced();
  slot.shard = partition->shard;
}

// Finds the partitions and cuts out the batches.
void locate_all(ProduceState& state, Passes& passes) {
  const auto topics = state.asked.topic_data;
  const MutableBytes body = state.request.body();
  const auto enter = [&](size_t topic) {
    state.topic = find_topic(state, topics[topic]);
    return topics[topic].partition_data.size();
  };
  passes.nested(topics.size(), enter, [&](size_t topic, size_t index, size_t total) {
    const auto& partition = topics[topic].partition_data[index];
    ProduceSlot& slot = state.slots[total];
    slot.index = partition.index;
    slot.acks = state.asked.acks;
    slot.version = state.request.version();
    slot.timeout_ms = state.asked.timeout_ms;
    locate(state.request, state.topic, slot);
    if (slot.shard == kNoShard) return;
    Bytes records = partition.records.bytes;
    size_t at = records.empty() ? 0 : static_cast<size_t>(records.data() - body.data());
    slot.batch = body.subspan(at, records.size());
    check_frame(slot, state.request.version());
    if (slot.shard == kNoShard) log_if_outdated(state.request, slot);
  });
}

// Bytes that are no batch of this format are not, whatever bits they have.
bool is_transactional(Bytes records) {
  auto size = proto::peek_batch_size(records);
  return size && *size <= records.size() && BatchView(records).transactional();
}

// Transactional batches need a transactional id that the client may write. The batch header decides, because a client
// can omit the id from the request.
void authorize_transaction(ProduceState& state, Passes& passes) {
  const auto topics = state.asked.topic_data;
  const auto partitions_of = [&](size_t topic) { return topics[topic].partition_data.size(); };
  passes.nested(topics.size(), partitions_of, [&](size_t topic, size_t index, size_t) {
    if (state.has_transactional || !is_transactional(topics[topic].partition_data[index].records.bytes)) return;
    state.has_transactional = true;
    const auto& id = state.asked.transactional_id;
    state.may_write = id && authorize(state.request, Operation::kWrite, ResourceType::kTransactionalId, *id);
  });
}

// The transactional batches of a request belong to one producer.
void compare_producer(ProduceState& state, const ProduceSlot& slot) {
  if (slot.shard == kNoShard || slot.superseded) return;
  BatchView batch{Bytes(slot.batch)};
  if (!batch.transactional() || !batch.has_producer_id()) return;
  if (state.first_transactional == nullptr) state.first_transactional = &slot;
  BatchView first{Bytes(state.first_transactional->batch)};
  if (batch.producer_id() != first.producer_id() || batch.producer_epoch() != first.producer_epoch())
    state.has_several_producers = true;
}

// Applies what concerns the whole request to one of its slots.
void check_request(const ProduceState& state, ProduceSlot& slot) {
  const bool acks_known = state.asked.acks >= -1 && state.asked.acks <= 1;
  if (state.has_several_producers) {
    slot.refuse(ErrorCode::kInvalidProducerIdMapping,
                "all transactional batches in a request must have the same producer");
  } else if (slot.superseded) {
    slot.shard = kNoShard;
  } else if (!acks_known && slot.shard != kNoShard) {
    slot.refuse(ErrorCode::kInvalidRequiredAcks);
  }
}

// The CRC and the records of 2 KiB are checked in about 1 us.
size_t cost_of_check(const ProduceSlot& slot) {
  const bool compressed = BatchView(slot.batch).codec() != proto::Codec::kNone;
  return (slot.batch.size() / 2048) + (compressed ? WorkBudget::kExpensive : 0);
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

// Collects the batches that will not reach their partition's shard and that the client will send again.
std::span<const SequencedBatch> refused_batches(ProduceState& state) {
  auto is_refused = [](const ProduceSlot& slot) {
    return slot.shard == kNoShard && !slot.superseded && is_sent_again(slot.error);
  };
  const auto refused = static_cast<size_t>(std::ranges::count_if(state.slots, is_refused));
  if (refused == 0) return {};
  auto batches = state.request.arena().array<SequencedBatch>(std::min(refused, kMaxReportedRefusals));
  size_t next = 0, used = 0;
  for (const auto& topic : state.asked.topic_data) {
    for (const auto& partition : topic.partition_data) {
      const ProduceSlot& slot = state.slots[next++];
      if (!is_refused(slot) || used == batches.size()) continue;
      const Uuid topic_id = slot.topic_id.is_zero() ? topic.topic_id : slot.topic_id;
      auto batch = SequencedBatch::of(topic_id, topic.name, slot.index, partition.records.bytes);
      if (batch) batches[used++] = *batch;
    }
  }
  return batches.first(used);
}

// The refusals travel like batches, so each shard has them before the connection's next batch and before the response.
void report_refusals(ProduceState& state, FanOut<ProduceSlot>& fan_out, uint64_t muted_ns) {
  std::span<const SequencedBatch> batches = refused_batches(state);
  if (batches.empty()) return;
  const auto& refusals =
      state.request.make_state<OriginRefusals>(OriginRefusals{batches, state.home.catalog->end_offset()});
  ShardId shard = 0;
  for (ProduceSlot& carrier : state.request.make_states<ProduceSlot>(state.home.shard.count())) {
    carrier.shard = shard++;
    carrier.produce = &state.home.services->produce_shards[carrier.shard];
    carrier.refusals = &refusals;
    carrier.muted_ns = muted_ns;
    fan_out.add(carrier);
  }
}

BufferPressure buffer_pressure(const ProduceState& state) {
  const bool holds_output = state.rebuilt_bytes > 0;
  if (holds_output && state.produce.overdue_outputs() > 0) return BufferPressure::kOverdrawn;
  // Small requests hold no receive buffer. They outlive their connections, so each retry would add to those that wait.
  const RequestMemory& memory = state.connections.memory();
  if (memory.used_bytes() >= memory.limit_bytes() / 4 * 3) return BufferPressure::kOverdrawn;
  const ReceivePool& pool = state.connections.receive_pool();
  if (pool.has_plenty()) return holds_output ? BufferPressure::kHigh : BufferPressure::kNone;
  return pool.is_overdrawn() ? BufferPressure::kOverdrawn : BufferPressure::kHigh;
}

void append_all(ProduceOrder::Place& place) {
  auto& state = static_cast<ProduceState&>(place);
  if (state.asked.acks == -1) ++state.home.delayed_produces;
  if (state.rebuilt_bytes > 0) state.output_watch = &state.request.make_state<OutputWatch>(state);
  const BufferPressure pressure = buffer_pressure(state);
  const uint64_t muted_ns = ns_of_ms(state.request.throttle_ms());
  const bool pipelined = state.request.origin().requests() > 1;
  bool has_refusals = false;
  size_t bytes = 0;
  for (const ProduceSlot& slot : state.slots) bytes += slot.batch.size();
  for (ProduceSlot& slot : state.slots) {
    slot.bulk = bytes > storage::Journal::kBulkBytes;
    slot.pipelined = pipelined;
    if (slot.shard != kNoShard) slot.produce = &state.home.services->produce_shards[slot.shard];
    slot.pressure = pressure;
    slot.muted_ns = muted_ns;
    has_refusals = has_refusals || slot.shard == kNoShard;
  }
  auto& fan_out = state.request.make_state<FanOut<ProduceSlot>>(state.home, state.request, &append_slot,
                                                                &answer_produce, &release_batches);
  if (has_refusals) report_refusals(state, fan_out, muted_ns);
  watch_for_freezes(WaitCause::kDisk);
  begin_commit_gather(state);
  fan_out.start(state.slots);
}

ProduceState& state_of(Request& request) { return *static_cast<ProduceState*>(request.state); }

void refuse_for_quota(ProduceSlot& slot) {
  slot.refuse(ErrorCode::kRequestTimedOut, "the client's quota is exceeded; retry after the throttle time");
}

bool postpone(ProduceState& state, Postponement::Quota quota, Request::Continue resume, Request::Continue refuse) {
  return state.request.quota != nullptr &&
         postpone_produce(state.home, state.request, {quota, state.asked.acks, state.asked.timeout_ms, resume, refuse});
}

// Jobs are charged when they end. Near the quota, the connection's next request waits until then.
void pause_near_quota(ProduceState& state) {
  uint64_t estimate_ns = 0;
  for (const ProduceSlot& slot : state.slots)
    if (slot.job != nullptr) estimate_ns += slot.job->estimate_ns();
  if (!state.request.quota->has_room_for_jobs(state.home, state.request, estimate_ns))
    Connection::of(state.request).wait_for(state.request);
}

void submit_jobs(BrokerShard& here, Request& request) {
  ProduceState& state = state_of(request);
  request.begin_wait({WaitCause::kWorker});
  if (request.quota != nullptr) pause_near_quota(state);
  for (ProduceSlot& slot : state.slots)
    if (slot.job != nullptr) slot.job->submit();
  if (state.pending_jobs == 0) here.services->produce.order().ready(state);
}

void refuse_jobs(BrokerShard& here, Request& request) {
  ProduceState& state = state_of(request);
  for (ProduceSlot& slot : state.slots)
    if (slot.job != nullptr) refuse_for_quota(slot);
  here.services->produce.order().ready(state);
}

// Appends the batches when their jobs have ended and the connection's earlier requests have been appended.
void append_in_order(ProduceState& state) {
  ProduceOrder& order = state.produce.order();
  if (!state.has_jobs && order.free(state.connection)) return append_all(state);
  state.request.begin_wait({WaitCause::kEarlierRequest});
  order.enter(state);
  if (!state.has_jobs) return order.ready(state);
  if (!postpone(state, Postponement::Quota::kWorkerTime, &submit_jobs, &refuse_jobs))
    submit_jobs(state.home, state.request);
}

void check_batches(BrokerShard& here, Request& request) {
  ProduceState& state = state_of(request);
  // Up to 4 MiB of batches count as a request of ordinary size.
  const size_t size = std::max(state.count + state.asked.topic_data.size(), request.body().size() >> 14);
  Passes passes(request, state.position, size);
  passes.make(state.slots, state.count);
  authorize_transaction(state, passes);
  locate_all(state, passes);
  mark_superseded(state, passes);
  if (state.has_transactional)
    passes.each(state.slots, [&](const ProduceSlot& slot) { compare_producer(state, slot); });
  passes.each(state.slots, [&](ProduceSlot& slot) {
    check_request(state, slot);
    if (slot.shard == kNoShard) return;
    if (state.exceeds_quota) return refuse_for_quota(slot);
    passes.add_cost(cost_of_check(slot));
    check_batch(state, slot);
  });
  if (!passes.finish()) {
    if (state.held_catalog == nullptr) state.held_catalog = here.catalog;
    return request.continue_in_order(&check_batches);
  }
  state.held_catalog.reset();
  append_in_order(state);
}

void begin_checks(BrokerShard& here, Request& request) {
  ProduceState& state = state_of(request);
  state.now_ms = here.shard.loop().wall_ms();
  state.catalog = here.catalog.get();
  check_batches(here, request);
}

void produce(BrokerShard& here, Request& request) {
  if (request.quota != nullptr) request.quota->charge_produce(here, request, state_of(request).asked.acks);
  begin_checks(here, request);
}

void refuse_batches(BrokerShard& here, Request& request) {
  state_of(request).exceeds_quota = true;
  begin_checks(here, request);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ProduceRequest>();
  if (asked == nullptr) return;
  // As in Apache Kafka, the time that a request with acks=0 uses on shards does not count for request_percentage.
  if (request.quota != nullptr && asked->acks == 0) request.quota->exempt();
  auto& state =
      request.make_state<ProduceState>(here, here.services->produce, here.services->connections, request, *asked);
  request.state = &state;
  state.start = &append_all;
  state.connection = request.connection().id;
  if (!postpone(state, Postponement::Quota::kByteRate, &produce, &refuse_batches)) produce(here, request);
}

}  // namespace pelton::broker::produce_api
