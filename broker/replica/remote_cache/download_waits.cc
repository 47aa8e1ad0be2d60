#include "broker/replica/remote_cache/download_waits.h"

#include <fmt/format.h>

#include <string>

#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

bool is_lost_object(const storage::StoreError& error) {
  return error.kind == storage::StoreError::Kind::kNotFound || error.kind == storage::StoreError::Kind::kDamaged;
}

}  // namespace

using proto::ErrorCode;

std::unexpected<RemoteWait> DownloadWaits::wait_for(Download& download) {
  if (download.state == Download::State::kFailed) {
    return pause(download.replica(), ErrorCode::kKafkaStorageError, kRetryNs);
  }
  if (!download.wait) download.wait = std::make_shared<RemoteWaitState>();
  return std::unexpected<RemoteWait>(download.wait);
}

std::unexpected<RemoteWait> DownloadWaits::pause(const Partition& partition, ErrorCode error, uint64_t delay_ns) {
  return pause(ReplicaKey{partition.topic_id(), partition.id().partition}, error, delay_ns);
}

std::unexpected<RemoteWait> DownloadWaits::pause(ReplicaKey key, ErrorCode error, uint64_t delay_ns) {
  std::shared_ptr<RemoteWaitState>& wait = pauses_[{key, error}];
  if (!wait) wait = std::make_shared<RemoteWaitState>(error);
  if (!timer_.active() || timer_.deadline_ns() > here_.shard.loop().now_ns() + delay_ns) {
    here_.start_timer(timer_, delay_ns);
  }
  return std::unexpected<RemoteWait>(wait);
}

void DownloadWaits::end_pause_soon(ReplicaKey key) {
  const auto pause = pauses_.find({key, ErrorCode::kNone});
  if (pause == pauses_.end() || expired_.contains(pause->first)) return;
  expired_.insert(pauses_.extract(pause));
  here_.shard.loop().budget().defer(ending_);
}

std::unexpected<RemoteWait> DownloadWaits::missing_segment(const Partition& partition, int64_t offset) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  // If tiering has been disabled or an earlier leader has deleted the segment, the log start is about to rise.
  if (!is_informed_leader(key) || !partition.config().remote_storage ||
      offset < tier_.metadata.segments(key)->deleted_end()) {
    return pause(partition, ErrorCode::kReplicaNotAvailable);
  }
  tier_.health.report_lost(RemoteActivity::kFetch, fmt::format("No local or remote segment of {} holds offset {}",
                                                               partition.id().directory_name(), offset));
  return pause(partition, ErrorCode::kKafkaStorageError);
}

void DownloadWaits::finish(Download& download, const storage::StoreResult<void>& outcome) {
  download.state = outcome ? Download::State::kReady : Download::State::kFailed;
  if (outcome) {
    tier_.health.report_success(RemoteActivity::kFetch);
    tier_.health.note_read(download.replica(), download.segment.id);
  } else {
    download.retry_ns = here_.shard.loop().now_ns() + ns_of_ms(is_lost_object(outcome.error()) ? 3'000 : 1'000);
    on_failure(download, outcome.error());
  }
  if (const auto wait = std::exchange(download.wait, nullptr)) end(download.replica(), *wait);
}

bool DownloadWaits::is_informed_leader(ReplicaKey key) const {
  const Partition* partition = here_.partitions->find(key.topic_id, key.index);
  return partition != nullptr && partition->is_leader() && tier_.metadata.is_current(key);
}

void DownloadWaits::on_failure(const Download& download, const storage::StoreError& error) {
  using enum storage::StoreError::Kind;
  const ReplicaKey key = download.replica();
  if (error.kind != kNotFound || !is_informed_leader(key))
    return report(key, download.segment.id, error, error.kind == kDamaged);
  if (!suspected_.insert(key).second) return;
  tier_.health.explain_absence(tier_.metadata, key, [this, key, id = download.segment.id, error](bool replayed) {
    suspected_.erase(key);
    report(key, id, error, replayed && is_informed_leader(key));
  });
}

void DownloadWaits::report(ReplicaKey key, Uuid segment_id, const storage::StoreError& error, bool lost) {
  // Retention or the deletion of the topic may have removed the objects during the download.
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  const storage::RemoteSegments* segments = partition != nullptr ? tier_.metadata.segments(key) : nullptr;
  const storage::RemoteSegment* segment = segments != nullptr ? segments->find(segment_id) : nullptr;
  if (segment == nullptr || segment->state != storage::RemoteState::kCopyFinished ||
      segment->end_offset < partition->log().log_start_offset()) {
    return;
  }
  std::string message =
      fmt::format("Cannot read the remote segment with offsets {} to {} of {}: {}", segment->start_offset,
                  segment->end_offset, partition->id().directory_name(), error.message);
  tier_.health.note_read_error(key, {.segment = segment_id, .lost = lost, .message = message});
  if (lost) return tier_.health.report_lost(RemoteActivity::kFetch, std::move(message));
  tier_.health.report_error(RemoteActivity::kFetch, std::move(message));
}

void DownloadWaits::end(ReplicaKey key, RemoteWaitState& wait) {
  wait.ended = true;
  if (Partition* partition = here_.partitions->find(key.topic_id, key.index)) partition->end_waits();
}

void DownloadWaits::end_pauses() {
  if (ending_.pending()) return here_.start_timer(timer_, ns_of_ms(1));
  expired_.swap(pauses_);
  end_expired();
}

void DownloadWaits::end_expired() {
  WorkBudget& budget = here_.shard.loop().budget();
  for (WorkStep step(budget); !expired_.empty();) {
    if (step.must_yield(WorkBudget::kExpensive)) return budget.defer(ending_);
    const auto node = expired_.extract(expired_.begin());
    end(node.key().first, *node.mapped());
  }
}

}  // namespace pelton::broker
