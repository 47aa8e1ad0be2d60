#include "broker/data/produce/produce_append.h"

#include <algorithm>
#include <optional>

#include "broker/core/common/limit_log.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/commit_gather.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/data/produce/warm_append.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/dir/log_dir.h"
#include "storage/file/disk_health.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

// With page-cache durability, as in Apache Kafka, a timeout of 0 is never noticed: the batch is committed at
// once. A sync takes its time, so every client gives it at least so much.
constexpr int32_t kShortestTimeoutMs = 1'000;
// A written batch whose commit takes longer than this releases its frame. Doing that at every write would cost each
// request a further cross-shard message.
constexpr uint64_t kLateCommitNs = ns_of_ms(50);
constexpr uint64_t kLateCommitUnderPressureNs = ns_of_ms(5);
constexpr uint64_t kMaxWriteCheckIntervalNs = ns_of_ms(250);
constexpr uint64_t kMaxStrandedNs = ns_of_ms(2'000);

// A released batch has been written, so the log knows its producer.
void note_result(ProduceSlot& slot) {
  leave_commit_gather(slot);
  if (slot.error != ErrorCode::kNone && !slot.released && is_sent_again(slot.error)) remember_refusal(slot);
}

void on_append_done(void* owner, ErrorCode error) {
  auto* slot = static_cast<ProduceSlot*>(owner);
  slot->here->shard.loop().timers().cancel(slot->timeout);
  if (slot->acks == -1) --slot->here->produce_watches;
  slot->error = error;
  finish_slot(*slot);
}

// No response can leave while the disk uses the request's bytes, so only the end of its connection sends the client to
// the new leader.
void on_stranded(void* owner) {
  auto* slot = static_cast<ProduceSlot*>(owner);
  Loop& loop = slot->here->shard.loop();
  slot->stranded = true;
  loop.timers().start(slot->timeout, loop.now_ns() + kMaxStrandedNs);
}

// Errors that Apache Kafka answers without the log's start offset.
bool hides_start_offset(ErrorCode error) {
  return error == ErrorCode::kRecordListTooLarge || error == ErrorCode::kKafkaStorageError ||
         error == ErrorCode::kNotLeaderOrFollower;
}

uint64_t timeout_ns_of(const ProduceSlot& slot) { return ns_of_ms(std::max(slot.timeout_ms, kShortestTimeoutMs)); }

void start_timeout(ProduceSlot& slot) {
  Loop& loop = slot.here->shard.loop();
  slot.appended_ns = loop.now_ns();
  slot.deadline_ns = loop.now_ns() + timeout_ns_of(slot);
  const uint64_t late_ns = slot.pressure == BufferPressure::kNone ? kLateCommitNs : kLateCommitUnderPressureNs;
  loop.timers().start(slot.timeout, loop.now_ns() + late_ns);
}

// A batch needs its frame until it is written. It must not wait for a stalled log in the overdraft of the receive pool.
bool refuse_if_stalled(BrokerShard& here, ProduceSlot& slot, Partition& partition) {
  const storage::Log& log = partition.log();
  if (slot.pressure != BufferPressure::kOverdrawn || log.home() == nullptr) return false;
  const bool is_blocked = log.unopened() || log.holds_writes_back();
  if (!is_blocked && !log.home()->health().has_stopped(storage::patience::kWaiters, here.shard.loop().now_ns())) {
    return false;
  }
  log_limit(Limit::kStalledBatches, partition.id().directory_name());
  slot.error = ErrorCode::kRequestTimedOut;
  slot.message = "too many batches are waiting for the partition's log";
  return true;
}

bool admit_slot(ProduceSlot& slot, Partition& partition) {
  if (proto::BatchView(slot.batch).transactional()) return slot.produce->verifier().admit(slot, partition);
  return append_admitted(slot, partition);
}

// The log checks the sequence only if it has a batch of the producer.
bool overtakes_refused(const RefusedBatches& refused, const SequencedBatch& batch, const storage::Log& log) {
  if (log.failed() || !refused.overtakes(batch)) return false;
  const std::optional<storage::ActiveProducer> producer = log.producers().find(batch.producer_id);
  return !producer || producer->last_sequence == proto::kNoSequence;
}

// Such a batch is never appended: it is a duplicate or out of order.
bool repeats_sequence(const proto::BatchView& batch, const storage::Log& log) {
  if (!batch.has_producer_id() || log.failed()) return false;
  const std::optional<storage::ActiveProducer> producer = log.producers().find(batch.producer_id());
  return producer && producer->epoch == batch.producer_epoch() && batch.base_sequence() <= producer->last_sequence &&
         producer->last_sequence < INT32_MAX;
}

void append_in_sequence(ProduceSlot& slot, Partition& partition) {
  RefusedBatches& refused = slot.produce->refused();
  std::optional<SequencedBatch> batch;
  if (!refused.empty()) batch = SequencedBatch::of(slot.topic_id, partition.id().topic, slot.index, slot.batch);
  if (batch && partition.is_leader() && overtakes_refused(refused, *batch, partition.log())) {
    slot.error = ErrorCode::kOutOfOrderSequenceNumber;
    slot.message = "an earlier batch of the producer was refused and must be sent first";
    if (slot.muted_ns > 0) refused.remember(*batch, slot.muted_ns);
    return;
  }
  slot.appended = partition.append(slot.batch, storage::AppendOrigin::kClient, slot.here->shard.loop().wall_ms());
  slot.error = slot.appended.error;
  if (slot.error == ErrorCode::kNotEnoughReplicas) {
    log_limit(Limit::kProducerState, partition.id().directory_name());
    slot.message = "there is no room for a new producer id; reuse producers or raise pelton.producers.max.bytes";
  }
  if (batch && slot.error == ErrorCode::kNone) refused.forget(*batch);
}

// A leader that hands over acknowledges only committed records, because its successor lacks the others. Damage in an
// uncommitted batch stops the followers, and ends in a handover unless it is repaired.
void note_early_acknowledgement(ProduceSlot& slot, Partition& partition) {
  IsrState& state = *partition.replica()->isr_state();
  const bool stops_followers = !state.under_min_isr() && partition.replica()->has_uncommitted_damage();
  if (state.handing_over() || stops_followers) {
    slot.acks = -1;
  } else {
    state.on_acknowledged(slot.waiter.offset);
  }
}

bool start_append(BrokerShard& here, ProduceSlot& slot) {
  slot.here = &here;
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  if (partition == nullptr || !partition->is_leader()) {
    slot.error = ErrorCode::kNotLeaderOrFollower;
    return true;
  }
  if (slot.error != ErrorCode::kNone) {
    slot.log_start_offset = partition->log().log_start_offset();
    return true;
  }
  if (!partition->log().failed() && refuse_if_stalled(here, slot, *partition)) return true;
  return WarmAppend<ProduceSlot, &admit_slot, &finish_slot>::start(slot, *partition);
}

}  // namespace

void remember_refusal(const ProduceSlot& slot) {
  if (auto batch = SequencedBatch::of(slot.topic_id, {}, slot.index, slot.batch)) {
    slot.produce->refused().remember(*batch, slot.muted_ns);
  }
}

void finish_slot(ProduceSlot& slot) {
  note_result(slot);
  FanOut<ProduceSlot>::finish(slot);
}

bool append_admitted(ProduceSlot& slot, Partition& partition) {
  BrokerShard& here = *slot.here;
  // If the retry of a stored batch were refused, the producer's next batch could push it out of the five that the log
  // remembers. Every later retry would then be out of order.
  if (slot.acks == -1 && partition.under_min_isr() &&
      !repeats_sequence(proto::BatchView(slot.batch), partition.log())) {
    slot.error = ErrorCode::kNotEnoughReplicas;
    slot.message = "the partition has fewer in-sync replicas than min.insync.replicas";
  } else {
    append_in_sequence(slot, partition);
  }
  if (!hides_start_offset(slot.error)) slot.log_start_offset = partition.log().log_start_offset();
  if (slot.error != ErrorCode::kNone) {
    note_result(slot);  // The batches that wait behind this one may be appended before it is finished.
    return true;
  }
  slot.partition = &partition;
  if (slot.bulk && slot.synced) partition.log().note_bulk(slot.appended);
  if (slot.pipelined && slot.synced && slot.acks == -1) partition.log().note_pipelined();
  join_commit_gather(slot, partition);
  slot.waiter.offset = slot.appended.last_offset + 1;
  slot.waiter.done = &on_append_done;
  slot.waiter.stranded = &on_stranded;
  if (slot.acks != -1 && partition.is_replicated()) note_early_acknowledgement(slot, partition);
  if (slot.acks == -1) {
    ++here.produce_watches;
    start_timeout(slot);
    partition.wait_committed(slot.waiter);
  } else if (slot.acks == 1) {
    partition.wait_in_file(slot.waiter);
  } else {
    // acks=0 waits too: the batch lies in the request's frame until it is written.
    partition.wait_written(slot.waiter);
  }
  return false;
}

// The batch stays in the log and may be committed later; the client may send it again.
void ProduceSlot::on_timeout() {
  if (stranded) {
    return produce->end_connection(FanOut<ProduceSlot>::origin_of(*this), FanOut<ProduceSlot>::connection_of(*this));
  }
  if (waiter.offset == CommitWaiter::kPartitionGone) return;
  Loop& loop = here->shard.loop();
  const uint64_t now_ns = loop.now_ns();
  // Not written yet: the log needs its bytes.
  if (!released && partition->log().written_end().offset < waiter.offset) {
    if (now_ns >= deadline_ns) deadline_ns = now_ns + timeout_ns_of(*this);
    return loop.timers().start(timeout, now_ns + std::min(now_ns - appended_ns, kMaxWriteCheckIntervalNs));
  }
  if (now_ns < deadline_ns) {
    loop.timers().start(timeout, deadline_ns);
    if (!released) FanOut<ProduceSlot>::release(*this);
    return;
  }
  waiter.unlink();
  leave_commit_gather(*this);
  --here->produce_watches;
  error = ErrorCode::kRequestTimedOut;
  message = "the batch was not committed in time";
  FanOut<ProduceSlot>::finish(*this);
}

bool ProduceSlot::is_admitted(BrokerShard& owner) {
  if (!synced || admission || error != ErrorCode::kNone) return true;
  Partition* its = owner.partitions->find(topic_id, index);
  if (its == nullptr || !its->is_leader() || its->is_internal()) return true;
  storage::WriteGate* gate = its->log().write_gate(storage::WriteClass::kLive);
  const uint64_t writer = FanOut<ProduceSlot>::connection_of(*this);
  if (gate == nullptr || gate->admit(writer, batch.size())) return true;
  if (pressure != BufferPressure::kNone) {
    produce->held().hold(*gate, FanOut<ProduceSlot>::origin_of(*this), writer, batch.size());
    return true;
  }
  admission = std::make_unique<storage::WriteGate::Waiter>([this] { FanOut<ProduceSlot>::resume(*this); });
  gate->wait(writer, batch.size(), *admission);
  return false;
}

bool ProduceSlot::declines_to_wait(BrokerShard& owner) {
  if (!refuse_if_stalled(owner, *this, *owner.partitions->find(topic_id, index))) return false;
  here = &owner;
  note_result(*this);
  return true;
}

void ProduceSlot::explain_wait(BrokerShard& owner, Wait& wait, uint64_t since_ns) const {
  const uint64_t now_ns = owner.shard.loop().recent_ns();
  const uint64_t admitted_ns = appended_ns != 0 ? appended_ns : now_ns;
  // A transactional batch is appended when its coordinator has verified the partition.
  if (!transactional_id.empty() && time_between(since_ns, admitted_ns) > time_between(admitted_ns, now_ns)) {
    wait.cause = WaitCause::kCoordinator;
  } else if (const Partition* its = owner.partitions->find(topic_id, index); its != nullptr && appended_ns != 0) {
    wait = its->commit_delay_since(since_ns).value_or(wait);
  }
}

bool append_slot(BrokerShard& here, ProduceSlot& slot) {
  if (const OriginRefusals* refusals = slot.refusals) {
    for (const SequencedBatch& batch : refusals->batches) {
      slot.produce->refused().remember(batch, slot.muted_ns, refusals->catalog_offset);
    }
    return true;
  }
  if (!start_append(here, slot)) return false;
  note_result(slot);
  return true;
}

}  // namespace pelton::broker
