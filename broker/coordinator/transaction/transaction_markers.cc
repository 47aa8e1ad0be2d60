// The second phase of a transaction: from its Prepare record through its markers to its Complete record.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/coordinator/transaction/transaction_coordinator.h"
#include "reactor/base/backoff.h"
#include "reactor/base/check.h"

namespace pelton::broker::transaction {

using proto::ErrorCode;

namespace {

constexpr int64_t kFirstMarkerRetryMs = 10;
constexpr int64_t kMaxMarkerRetryMs = 1'000;
// A partition that is being created or loaded fails the first attempts. Only the attempt after those logs a warning.
constexpr uint32_t kSilentMarkerAttempts = 7;

// The partition can never take the marker: its format has no transactions, or it has a later epoch of the producer.
bool rejects_marker_for_good(ErrorCode error) {
  return error == ErrorCode::kUnsupportedForMessageFormat || error == ErrorCode::kUnsupportedVersion ||
         error == ErrorCode::kInvalidProducerEpoch;
}

}  // namespace

void TransactionCoordinator::send_markers_when_prepared(Entry& entry) {
  when_committed(entry.id, [this, &entry, active = std::weak_ptr(active_)](ErrorCode error) {
    if (active.expired()) return;
    // The wait has timed out, but the record is in the log and can still be committed.
    if (error != ErrorCode::kNone) return send_markers_when_prepared(entry);
    entry.unmarked = entry.metadata.partitions;
    ++entry.marker_sequence;
    send_markers(entry);
  });
}

void TransactionCoordinator::resume_markers_when_confirmed(std::vector<Entry*> inherited) {
  when_committed("", [this, entries = std::move(inherited), active = std::weak_ptr(active_)](ErrorCode error) mutable {
    if (active.expired()) return;
    if (error != ErrorCode::kNone) return resume_markers_when_confirmed(std::move(entries));
    for (Entry* entry : entries) start_timer(entry->timer, 0);
  });
}

void TransactionCoordinator::send_markers(Entry& entry) {
  if (entry.unmarked.empty()) return complete(entry);
  const TransactionMetadata& metadata = entry.metadata;
  coordinator::Marker marker{.producer_id = metadata.producer.id,
                             .producer_epoch = metadata.producer.epoch,
                             .coordinator_epoch = writer_.leader_epoch(),
                             .transaction_version = metadata.client_version,
                             .commit = metadata.state == TransactionState::kPrepareCommit};
  // An epoch for each transaction fences a late marker, and the markers of a single node keep their order.
  if (metadata.client_version < kEpochBumpVersion && context_.has_other_brokers()) {
    marker.sequence = entry.marker_sequence;
    marker.repeated = entry.marker_attempts > 0;
  }
  context_.channel().write_markers(
      marker, entry.unmarked, [this, &entry, active = std::weak_ptr(active_)](const std::vector<ErrorCode>& errors) {
        if (!active.expired()) on_markers(entry, errors);
      });
}

void TransactionCoordinator::on_markers(Entry& entry, const std::vector<ErrorCode>& errors) {
  CHECK(errors.size() == entry.unmarked.size(), "the channel reports each marker");
  std::vector<TransactionPartition> remaining;
  for (size_t i = 0; i < errors.size(); ++i) {
    ErrorCode error = errors[i];
    TransactionPartition& partition = entry.unmarked[i];
    if (error == ErrorCode::kNone || !context_.exists(partition)) continue;
    bool skip = rejects_marker_for_good(error);
    uint64_t suppressed = 0;
    if ((skip || entry.marker_attempts == kSilentMarkerAttempts) &&
        marker_log_.allow(environment_.now_ns(), suppressed)) {
      log_warn("Cannot write the marker of transactional id {} to {}-{}: {}; {} ({} similar messages suppressed)",
               entry.id, partition.topic, partition.index, proto::name(error),
               skip ? "the transaction ends without it, so run 'pelton-cli transaction find-hanging'"
                    : "the broker keeps trying",
               suppressed);
    }
    if (!skip) remaining.push_back(std::move(partition));
  }
  entry.unmarked = std::move(remaining);
  if (entry.unmarked.empty()) return complete(entry);
  retry_markers(entry);
}

void TransactionCoordinator::retry_markers(Entry& entry) {
  start_timer(entry.timer, backoff_after(entry.marker_attempts, kFirstMarkerRetryMs, kMaxMarkerRetryMs));
  entry.marker_attempts = std::min(entry.marker_attempts, kSilentMarkerAttempts) + 1;
}

// Parked calls run without waiting for the Complete record, so that their records share its sync.
void TransactionCoordinator::complete(Entry& entry) {
  if (writer_.write_error() != ErrorCode::kNone) return retry_markers(entry);
  if (store(entry.id, completed(entry.metadata, environment_.wall_ms())) == nullptr) return retry_markers(entry);
  ++(entry.metadata.state == TransactionState::kCompleteCommit ? counters_.commits : counters_.aborts);
  entry.marker_attempts = 0;
  run_parked(entry);
}

}  // namespace pelton::broker::transaction
