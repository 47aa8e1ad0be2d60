// The state of one Produce request: a slot for each partition that it names.
//
// The delay after which a waiting request releases its buffer uses the timer of the request's timeout, so a prompt
// commit costs no further message. If a partition is deleted during a file thread's write, its requests get their error
// only after that thread has released their bytes.
//
// Home shard: the connection's. A slot is the owner shard's while its part is there, and its batch a
// helper thread's while a ProduceJob has it. Lifetime: state of the request.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/request/passes.h"
#include "broker/data/produce/prepare.h"
#include "broker/data/produce/produce_order.h"
#include "broker/data/produce/refused_batches.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/partition.h"
#include "proto/messages/produce.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"
#include "storage/log/read/cold_read.h"
#include "storage/log/write/write_gate.h"

namespace pelton::broker {

class ConnectionSet;
class OutputWatch;
class ProduceJob;
class ProduceShard;

// The state of the memory that a request holds until its batches are written.
enum class BufferPressure : uint8_t {
  kNone,
  kHigh,       // Half of the origin shard's receive buffers are in use, or the request holds worker memory.
  kOverdrawn,  // Stalled requests have exhausted it. See ReceivePool::open_overdraft() and OutputWatch.
};

// The batches of a request that its origin shard has refused. See RefusedBatches::remember().
struct OriginRefusals {
  std::span<const SequencedBatch> batches;
  int64_t catalog_offset = 0;
};

// Why single records were refused.
struct RefusedRecords {
  RecordRules rules;
  std::vector<RecordError> errors;
};

// A batch written anew. Lives until the log has written it.
struct RebuiltBatch {
  std::vector<uint8_t> bytes;
  size_t reserved = 0;  // of the request's loan
};

struct ProduceSlot : FanOut<ProduceSlot>::SlotBase {
  ProduceSlot() : timeout(Timer::bind<&ProduceSlot::on_timeout>(this)) {}

  // asked
  const TopicInfo* topic = nullptr;  // It points into ProduceState::catalog.
  Uuid topic_id;
  int32_t index = 0;
  int16_t acks = 0;
  int16_t version = 0;  // The version of the request.
  int32_t timeout_ms = 0;
  uint64_t muted_ns = 0;  // The request's throttle time.
  std::string_view transactional_id;
  MutableBytes batch;
  bool superseded = false;  // a later entry of the request names the partition again: that one counts
  bool synced = false;      // The topic has flush.messages=1.
  bool bulk = false;        // The request is large.
  bool pipelined = false;   // Its connection has other requests in flight.
  BufferPressure pressure = BufferPressure::kNone;
  std::unique_ptr<RebuiltBatch> rebuilt;     // Only the home shard uses this pointer.
  ProduceJob* job = nullptr;                 // It is null if the batch needs no worker thread.
  const OriginRefusals* refusals = nullptr;  // A slot with these has no batch, and only carries them to its shard.

  // answered
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string_view message;
  std::unique_ptr<RefusedRecords> refused;
  storage::AppendResult appended;
  int64_t log_start_offset = -1;

  // while it waits, on the owner's shard
  BrokerShard* here = nullptr;
  ProduceShard* produce = nullptr;  // The origin shard sets it before it sends the slot.
  Partition* partition = nullptr;
  std::unique_ptr<storage::ColdRead> cold;  // while the disk is asked for what the append needs
  std::unique_ptr<storage::WriteGate::Waiter> admission;  // It is null unless the disk's budget has delayed the batch.
  CommitWaiter waiter;
  std::atomic<uint32_t>* unwritten = nullptr;  // See commit_gather.h. It is null unless the slot is counted there.
  CommitWaiter write_waiter;
  Timer timeout;  // It also fires when the commit is late, so that the frame can be released.
  uint64_t appended_ns = 0;
  uint64_t deadline_ns = 0;
  bool stranded = false;  // The leadership has ended while the batch was not written.

  void on_timeout();
  // FanOut calls it before the append. It returns false if the batch has to wait for room in its disk's budget.
  bool is_admitted(BrokerShard& owner);
  // FanOut calls it for a log that has not been opened yet.
  bool declines_to_wait(BrokerShard& owner);
  // FanOut calls it after a long wait.
  void explain_wait(BrokerShard& owner, Wait& wait, uint64_t since_ns) const;

  // `shard` is kNoShard from then on: there is nothing to do.
  void refuse(proto::ErrorCode its_error, std::string_view its_message = {}) {
    shard = kNoShard;
    error = its_error;
    message = its_message;
  }
};

// An entry of the request, with its slot.
struct ProduceEntry {
  const proto::ProduceRequest::TopicProduceData* topic = nullptr;
  ProduceSlot* slot = nullptr;
};

struct ProduceState : ProduceOrder::Place {
  ProduceState(BrokerShard& home_shard, ProduceShard& its_produce, ConnectionSet& its_connections, Request& its_request,
               proto::ProduceRequest& its_asked)
      : home(home_shard), produce(its_produce), connections(its_connections), request(its_request), asked(its_asked) {
    for (const auto& each : asked.topic_data) count += each.partition_data.size();
  }

  BrokerShard& home;
  ProduceShard& produce;
  ConnectionSet& connections;
  Request& request;
  proto::ProduceRequest& asked;
  size_t count = 0;  // The number of slots.
  Passes::Position position;
  std::span<ProduceSlot> slots;
  // It is empty unless a partition may be named twice. The entries of one partition are in request order.
  std::span<ProduceEntry> sorted;
  bool may_repeat = false;

  // These are used while the batches are checked. All steps use one catalog, which the request holds once it yields.
  const CatalogSnapshot* catalog = nullptr;
  std::shared_ptr<const CatalogSnapshot> held_catalog;
  Result<const TopicInfo*, proto::ErrorCode> topic;  // The slots that are being located belong to this topic.
  bool exceeds_quota = false;
  bool has_transactional = false;
  bool may_write = true;  // It is false if the client may not use the transactional id.
  const ProduceSlot* first_transactional = nullptr;
  bool has_several_producers = false;

  // The response is built from these.
  proto::ProduceResponse response;
  std::span<proto::ProduceResponse::PartitionProduceResponse> rows;
  size_t used_topics = 0;
  size_t used_rows = 0;

  int64_t now_ms = 0;
  bool has_jobs = false;
  int pending_jobs = 0;
  HelperLoan loan;           // memory of rebuilt batches
  size_t rebuilt_bytes = 0;  // of all slots
  OutputWatch* output_watch = nullptr;
};

}  // namespace pelton::broker
