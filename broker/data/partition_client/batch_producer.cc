#include "broker/data/partition_client/batch_producer.h"

#include <memory>
#include <string>
#include <utility>

#include "broker/data/produce/warm_append.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/log_opener.h"
#include "proto/messages/produce.h"

namespace pelton::broker::share {
namespace {

// The batches for one broker share a connection, so a stuck partition must not hold it for long.
constexpr int32_t kOwnProduceTimeoutMs = 5'000;
constexpr int32_t kOwnProduceResponseMs = 2 * kOwnProduceTimeoutMs;

}  // namespace

struct BatchProducer::Transfer {
  void on_arrival(Shard& shard) { (*all)[shard.id()].start_append(*this); }
  void on_return(Shard& /*shard*/) {
    Callback callback = std::move(done);
    const proto::ErrorCode result = error;
    (*all)[origin].transfers_.erase(position);
    callback(result);
  }

  const Sharded<BatchProducer>* all = nullptr;
  ShardId origin = 0;
  std::list<Transfer>::iterator position;
  Uuid topic_id;
  int32_t index = 0;
  std::vector<uint8_t> batch;
  Callback done;
  proto::ErrorCode error = proto::ErrorCode::kNone;
  Message outbound = Message::bind<&Transfer::on_arrival>(this);
  Message inbound = Message::bind<&Transfer::on_return>(this);
};

// The leader's shard owns everything that its log uses, because the origin shard may be destroyed first.
struct BatchProducer::Append {
  BatchProducer* owner = nullptr;
  std::list<Append>::iterator position;
  Transfer* transfer = nullptr;
  std::vector<uint8_t> batch;
  // WarmAppend uses the remaining members.
  BrokerShard* here = nullptr;
  Uuid topic_id;
  int32_t index = 0;
  Partition* partition = nullptr;
  std::unique_ptr<storage::ColdRead> cold;
  CommitWaiter waiter;
  proto::ErrorCode error = proto::ErrorCode::kNone;
};

BatchProducer::BatchProducer(BrokerShard& here, PeerShard& peers, const Sharded<BatchProducer>& all)
    : here_(here), peers_(peers), all_(all) {}

BatchProducer::~BatchProducer() = default;

void BatchProducer::produce(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch,
                            Callback done) {
  if (here_.config.cluster.has_other_brokers() && partition.leader != here_.config.node_id) {
    return produce_remotely(topic, partition, std::move(batch), std::move(done));
  }
  Transfer& transfer = transfers_.emplace_front();
  transfer.all = &all_;
  transfer.origin = here_.shard.id();
  transfer.position = transfers_.begin();
  transfer.topic_id = topic.id;
  transfer.index = partition.index;
  transfer.batch = std::move(batch);
  transfer.done = std::move(done);
  here_.shard.send(partition.shard, transfer.outbound);
}

void BatchProducer::produce_remotely(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch,
                                     Callback done) {
  using proto::ProduceRequest;
  using proto::ProduceResponse;
  if (partition.leader < 0) return done(proto::ErrorCode::kLeaderNotAvailable);
  Peer& peer = brokers_.try_emplace(partition.leader, peers_, partition.leader, kOwnProduceResponseMs).first->second;
  // The connection's probe takes a place in the queue too.
  if (peer.pending() + 1 >= Peer::kMaxQueuedCalls) return done(proto::ErrorCode::kRequestTimedOut);
  auto build = [name = topic.name, id = topic.id, index = partition.index, records = std::move(batch)](
                   ProduceRequest& request, proto::Arena& arena, int16_t /*version*/) {
    auto partitions = arena.array<ProduceRequest::PartitionProduceData>(1);
    partitions[0] = {index, proto::Records::of(records)};
    request = {.acks = -1, .timeout_ms = kOwnProduceTimeoutMs};
    request.topic_data = arena.array<ProduceRequest::TopicProduceData>(1);
    request.topic_data[0] = {name, id, partitions};
  };
  auto on_response = [done = std::move(done)](PeerResult<ProduceResponse>& result) mutable {
    const auto topics = result.message.responses;
    if (topics.empty() || topics[0].partition_responses.empty()) return done(proto::ErrorCode::kNetworkException);
    done(static_cast<proto::ErrorCode>(topics[0].partition_responses[0].error_code));
  };
  peer.call<ProduceRequest, ProduceResponse>(std::move(build), std::move(on_response));
}

void BatchProducer::start_append(Transfer& transfer) {
  Append& pending = appends_.emplace_front();
  pending.owner = this;
  pending.position = appends_.begin();
  pending.transfer = &transfer;
  pending.batch = std::move(transfer.batch);
  pending.here = &here_;
  pending.topic_id = transfer.topic_id;
  pending.index = transfer.index;
  // An unopened log gives a retriable error, and is open when the caller repeats the batch.
  LogOpener& opener = here_.partitions->opener();
  if (opener.must_wait(pending.topic_id, pending.index)) opener.when_open(pending.topic_id, pending.index, [] {});
  Partition* partition = here_.partitions->find(pending.topic_id, pending.index);
  pending.error = check_leader(partition);
  if (pending.error != proto::ErrorCode::kNone ||
      WarmAppend<Append, &BatchProducer::append, &BatchProducer::finish_append>::start(pending, *partition)) {
    finish_append(pending);
  }
}

// Returns whether the append has failed. Otherwise its waiter finishes it.
bool BatchProducer::append(Append& pending, Partition& partition) {
  if (partition.under_min_isr()) {
    pending.error = proto::ErrorCode::kNotEnoughReplicas;
    return true;
  }
  const storage::AppendResult appended =
      partition.append(pending.batch, storage::AppendOrigin::kClient, pending.here->shard.loop().wall_ms());
  pending.error = appended.error;
  if (pending.error != proto::ErrorCode::kNone) return true;
  pending.waiter.offset = appended.last_offset + 1;
  pending.waiter.done = [](void* owner, proto::ErrorCode error) {
    auto& committed = *static_cast<Append*>(owner);
    committed.error = error;
    finish_append(committed);
  };
  partition.wait_committed(pending.waiter);
  return false;
}

void BatchProducer::finish_append(Append& pending) {
  Transfer& transfer = *pending.transfer;
  transfer.error = pending.error;
  pending.here->shard.send(transfer.origin, transfer.inbound);
  pending.owner->appends_.erase(pending.position);
}

}  // namespace pelton::broker::share
