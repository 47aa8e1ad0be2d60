#include "broker/replica/tiering/partition_copier.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/replica/remote/remote_quota.h"
#include "storage/log/core/log_tiering.h"

namespace pelton::broker {

PartitionCopier::PartitionCopier(TieringTarget& target)
    : target_(target), lookups_(target.context.here.storage, [this](const storage::LogHome*) { on_read(); }) {}

bool PartitionCopier::start(Partition& partition, int64_t remote_end) {
  if (backoff_.active() || reading_) return false;
  storage::Log& log = partition.log();
  int64_t next = std::max(remote_end, log.local_log_start_offset());
  if (!copies_.empty()) {
    if (failures_ > 0 || copies_.back().cancelled()) return false;
    next = std::max(next, copies_.back().segment().end_offset + 1);
  }
  next = target_.segments()->follow(log.leader_epochs(), {.from = next, .whole_only = true}).copied;
  const std::optional<storage::ClosedSegment> segment = log.tiering().closed_segment(next);
  if (!segment || segment->end_offset > partition.last_stable().offset || !is_due(partition, *segment)) return false;
  // No lookup would find such a copy, so it would be repeated without end.
  if (log.leader_epochs().empty() || log.leader_epochs().front().start_offset > next) {
    target_.report_error(RemoteActivity::kCopy, fmt::format("upload the records from offset {}", next),
                         "leader-epoch-checkpoint does not cover them. Let another replica lead, or stop the broker "
                         "and run 'pelton-cli log repair'");
    return false;
  }
  const TieringContext& context = target_.context;
  context.tier.quotas.copy.record(segment->size, context.config().copy_bytes_per_second, context.now_ns());
  copies_.emplace_back(target_, log, *segment);
  return true;
}

bool PartitionCopier::has_source_of(const storage::Log& log, const storage::RemoteSegment& copy) {
  const std::optional<storage::ClosedSegment> local = log.tiering().closed_segment(copy.start_offset);
  return local && local->base_offset == copy.start_offset && local->end_offset == copy.end_offset + 1 &&
         local->size == copy.size_bytes && copy.shared_end(log.leader_epochs()) == local->end_offset;
}

bool PartitionCopier::rewrite(storage::Log& log, const storage::RemoteSegment& copy) {
  if (backoff_.active() || !idle()) return false;
  const TieringContext& context = target_.context;
  context.tier.quotas.copy.record(copy.size_bytes, context.config().copy_bytes_per_second, context.now_ns());
  copies_.emplace_back(target_, log, *log.tiering().closed_segment(copy.start_offset), &copy);
  return true;
}

bool PartitionCopier::is_due(Partition& partition, const storage::ClosedSegment& segment) {
  storage::Log& log = partition.log();
  const int64_t lag_ms = partition.config().remote_copy_lag_ms;
  const int64_t lag_bytes = partition.config().remote_copy_lag_bytes;
  if (lag_ms == 0 ||
      (lag_bytes >= 0 && std::cmp_greater_equal(log.tiering().size_from(segment.end_offset), lag_bytes))) {
    return true;
  }
  if (lag_ms < 0) return false;
  Result<int64_t> time_ms;
  reading_ = !lookups_.run(log.home(), [&] { time_ms = log.tiering().segment_time_ms(segment.end_offset - 1); });
  if (reading_) {
    target_.context.copies.start_job();  // This bounds the reads in flight.
    return false;
  }
  // As in Apache Kafka, a time that is unknown or in the future does not delay the upload.
  const int64_t now_ms = target_.context.now_ms();
  return !time_ms || *time_ms > now_ms || *time_ms <= now_ms - lag_ms;
}

void PartitionCopier::on_read() {
  reading_ = false;
  target_.context.copies.end_job();
  target_.wake();
}

std::vector<storage::RemoteSegment> PartitionCopier::advance() {
  std::vector<storage::RemoteSegment> abandoned;
  for (; !copies_.empty(); copies_.pop_front()) {
    SegmentCopy& copy = copies_.front();
    copy.finish();
    if (copy.outcome() == SegmentCopy::Outcome::kRunning) break;
    if (copy.outcome() == SegmentCopy::Outcome::kAbandoned) abandoned.push_back(copy.segment());
    if (copy.outcome() == SegmentCopy::Outcome::kCopied) {
      failures_ = 0;
    } else if (!copy.cancelled()) {
      // Apache Kafka takes the highest uploaded offset as proof of all earlier ones, so no later copy may finish.
      cancel();
      target_.context.here.start_timer(backoff_, target_.context.backoff_ns(++failures_));
    }
  }
  return abandoned;
}

void PartitionCopier::cancel_below(int64_t log_start) {
  if (!copies_.empty() && copies_.front().segment().end_offset < log_start) cancel();
}

void PartitionCopier::cancel() {
  for (SegmentCopy& copy : copies_) copy.cancel();
}

}  // namespace pelton::broker
