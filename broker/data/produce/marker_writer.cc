#include "broker/data/produce/marker_writer.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/data/produce/produce_shard.h"
#include "broker/data/produce/warm_append.h"
#include "proto/records/batch_builder.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {

struct PendingMarker : ListHook<MarkerWriter> {
  BrokerShard* here = nullptr;
  const MarkerWriter* writer = nullptr;
  TransactionVerifier* verifier = nullptr;
  Uuid topic_id;
  int32_t index = 0;
  coordinator::Marker marker;
  std::optional<storage::ActiveProducer> expected;
  coordinator::ErrorCallback done;

  Partition* partition = nullptr;
  std::unique_ptr<storage::ColdRead> cold;
  std::vector<uint8_t> batch;  // The log reads these bytes until it has written them.
  CommitWaiter waiter;
  proto::ErrorCode error = proto::ErrorCode::kNone;
};

namespace {

using proto::ErrorCode;

void finish_marker(PendingMarker& pending) {
  coordinator::ErrorCallback done = std::move(pending.done);
  ErrorCode error = pending.error;
  delete &pending;
  if (done) done(error);
}

void on_marker_settled(void* owner, ErrorCode error) {
  auto& pending = *static_cast<PendingMarker*>(owner);
  pending.error = error;
  finish_marker(pending);
}

void on_marker_committed(void* owner, ErrorCode error) {
  auto& pending = *static_cast<PendingMarker*>(owner);
  if (error != ErrorCode::kNone || pending.marker.commit) return on_marker_settled(owner, error);
  pending.waiter.done = &on_marker_settled;
  pending.partition->wait_synced(pending.waiter);
}

// Returns whether the marker has its result. Otherwise it is finished by its waiter.
bool append_marker(PendingMarker& pending, Partition& partition) {
  const coordinator::Marker& marker = pending.marker;
  // While the marker waited for the end of the log, a copy may have been committed or the leader may have changed.
  if (auto result = pending.writer->result_without_write(partition, marker)) {
    pending.error = *result;
    return true;
  }
  if (pending.expected && partition.log().producers().find(marker.producer_id) != pending.expected) {
    pending.error = ErrorCode::kConcurrentTransactions;
    return true;
  }
  int64_t now_ms = pending.here->shard.loop().wall_ms();
  proto::BatchOptions options{.producer_id = marker.producer_id,
                              .producer_epoch = marker.producer_epoch,
                              .transactional = true,
                              .control = true};
  auto type = marker.commit ? proto::ControlType::kCommit : proto::ControlType::kAbort;
  proto::build_end_transaction_marker(options, now_ms, type, marker.coordinator_epoch, pending.batch);
  storage::AppendResult appended =
      partition.append(pending.batch, storage::AppendOrigin::kCoordinator, now_ms, marker.transaction_version);
  pending.error = appended.error;
  if (pending.error != ErrorCode::kNone) return true;
  pending.verifier->on_marker(partition, marker);
  pending.partition = &partition;
  pending.waiter.offset = appended.last_offset + 1;
  pending.waiter.owner = &pending;
  pending.waiter.done = &on_marker_committed;
  partition.wait_committed(pending.waiter);
  return false;
}

}  // namespace

MarkerWriter::MarkerWriter(BrokerShard& here, TransactionVerifier& verifier) : here_(here), verifier_(verifier) {}

MarkerWriter::~MarkerWriter() { pending_.clear_and_dispose(std::default_delete<PendingMarker>()); }

PendingMarker& MarkerWriter::add(Partition& partition, const coordinator::Marker& marker) {
  pending_.push_back(*new PendingMarker());
  PendingMarker& pending = pending_.back();
  pending.here = &here_;
  pending.writer = this;
  pending.verifier = &verifier_;
  pending.topic_id = partition.topic_id();
  pending.index = partition.id().partition;
  pending.marker = marker;
  return pending;
}

void MarkerWriter::write(Partition& partition, const coordinator::Marker& marker, coordinator::ErrorCallback done,
                         std::optional<storage::ActiveProducer> expected) {
  PendingMarker& pending = add(partition, marker);
  pending.done = std::move(done);
  pending.expected = expected;
  if (WarmAppend<PendingMarker, &append_marker, &finish_marker>::start(pending, partition)) finish_marker(pending);
}

ErrorCode MarkerWriter::append_now(Partition& partition, const coordinator::Marker& marker) {
  PendingMarker& pending = add(partition, marker);
  if (!append_marker(pending, partition)) return ErrorCode::kNone;
  ErrorCode error = pending.error;
  finish_marker(pending);
  return error;
}

// The producer's next transaction begins only after a copy has succeeded. No other copy names a later leader epoch than
// that one, so it is either in the history or meant for another epoch. Until then, a second write ends nothing.
std::optional<ErrorCode> MarkerWriter::result_without_write(const Partition& partition,
                                                            const coordinator::Marker& marker) const {
  if (!marker.numbered()) return std::nullopt;
  if (marker.leader_epoch != partition.leader_epoch()) return ErrorCode::kNotLeaderOrFollower;
  if (history_.covers(partition.topic_id(), partition.id().partition, marker)) return ErrorCode::kNone;
  return std::nullopt;
}

coordinator::Marker abort_marker_for(const storage::ActiveProducer& producer) {
  return {.producer_id = producer.producer_id,
          .producer_epoch = producer.epoch,
          .coordinator_epoch = std::max(producer.coordinator_epoch, 0)};
}

}  // namespace pelton::broker
