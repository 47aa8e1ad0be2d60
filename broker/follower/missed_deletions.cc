#include "broker/follower/missed_deletions.h"

#include <algorithm>
#include <optional>

#include "broker/partition/replica.h"

namespace pelton::broker {

bool MissedDeletions::check(Partition& partition, const Response& response, int64_t now_ms, int64_t max_lag_ms) {
  if (!partition.config().compact_policy) return false;
  const storage::Log& log = partition.log();
  int64_t& caught_up_ms = partition.replica()->condition().caught_up_ms;
  if (log.log_start_offset() == log.next_offset()) {
    from_start_ = true;
    caught_up_ms = now_ms;
  }
  // Compaction never passes a member of the ISR or an eligible leader replica, so these see no holes.
  int64_t end = log.next_offset();
  bool compacted = false;
  proto::BatchIterator batches(response.records);
  for (auto batch = batches.next(); batch; batch = batches.next()) {
    compacted = compacted || batch->base_offset() > end || batch->count() <= batch->last_offset_delta();
    end = batch->next_offset();
  }
  // The lower limit keeps a very short retention from restarting a refill for ever.
  const int64_t limit_ms = std::max(partition.config().delete_retention_ms, from_start_ ? max_lag_ms : 0);
  const bool overdue = now_ms - caught_up_ms > limit_ms;
  if (compacted && overdue) return true;
  // A leader that has restarted reports the high watermark of its checkpoint, which may be very old, until it advances.
  const bool advanced = last_high_watermark_ >= 0 && response.high_watermark > last_high_watermark_;
  last_high_watermark_ = response.high_watermark;
  const bool is_current = !overdue || advanced || response.records.empty();
  // The batches of this response may still fail to be written, so only the log counts.
  const bool caught_up = is_current && log.next_offset() >= response.high_watermark;
  if (caught_up || from_start_) caught_up_ms = std::max(caught_up_ms, response.requested_ms);
  if (caught_up) from_start_ = false;
  return false;
}

}  // namespace pelton::broker
