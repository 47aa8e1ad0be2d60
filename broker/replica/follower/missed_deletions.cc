#include "broker/replica/follower/missed_deletions.h"

#include <algorithm>

#include "broker/replica/partition/replica.h"
#include "storage/format/placeholders.h"

namespace pelton::broker {

bool MissedDeletions::check(Partition& partition, const Response& response, int64_t now_ms) {
  caught_up_ = false;
  if (!partition.config().compact_policy) return false;
  const storage::Log& log = partition.log();
  ReplicaCondition& condition = partition.replica()->condition();
  if (log.log_start_offset() == log.next_offset()) {
    copy_ = {partition.leader_epoch(), now_ms};
    condition.on_caught_up_at(kNeverCaughtUpMs);
  }
  // Compaction never passes a member of the ISR or an eligible leader replica, so these see no holes.
  int64_t end = log.next_offset();
  bool compacted = false;
  proto::BatchIterator batches(response.records);
  for (auto batch = batches.next(); batch; batch = batches.next()) {
    if (storage::is_gap_marker(*batch)) break;  // A leader that has lost segments is no reason to discard this log.
    compacted = compacted || batch->base_offset() > end || batch->count() <= batch->last_offset_delta();
    end = batch->next_offset();
  }
  if (copy_ && (copy_->leader_epoch != partition.leader_epoch() ||
                now_ms - copy_->fetched_ms > partition.replica()->max_copy_pause_ms())) {
    copy_.reset();
  }
  const bool overdue = !copy_ && now_ms - condition.caught_up_ms() > partition.config().delete_retention_ms;
  if (compacted && overdue) return true;
  // A leader that has restarted reports the high watermark of its checkpoint, which may be very old, until it advances.
  const bool advanced = last_high_watermark_ >= 0 && response.high_watermark > last_high_watermark_;
  last_high_watermark_ = response.high_watermark;
  const bool is_current = !overdue || advanced || (response.records.empty() && !response.is_limited);
  // The batches of this response may still fail to be written, so only the log counts.
  caught_up_ = is_current && response.acknowledged.value_or(log.next_offset()) >= response.high_watermark;
  if (caught_up_) {
    condition.on_caught_up_at(std::max(condition.caught_up_ms(), response.requested_ms));
    copy_.reset();
  } else if (copy_) {
    copy_->fetched_ms = response.requested_ms;
  }
  return false;
}

void MissedDeletions::on_idle(Partition& partition, int64_t requested_ms) const {
  ReplicaCondition& condition = partition.replica()->condition();
  if (caught_up_) condition.on_caught_up_at(std::max(condition.caught_up_ms(), requested_ms));
}

void MissedDeletions::on_stored(Partition& partition) {
  if (!copy_ || partition.log().next_offset() < last_high_watermark_) return;
  partition.replica()->condition().on_caught_up_at(copy_->fetched_ms);
  caught_up_ = true;
  copy_.reset();
}

}  // namespace pelton::broker
