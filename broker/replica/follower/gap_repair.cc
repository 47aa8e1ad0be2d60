#include "broker/replica/follower/gap_repair.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {

GapRepair::GapRepair(Partition& partition)
    : partition_(partition),
      files_(std::make_shared<storage::GapFill>(partition.log().directory(), partition.config().segment_bytes,
                                                partition.log().findings().gap_markers)) {}

std::optional<int64_t> GapRepair::next_offset() const {
  const std::optional<storage::OffsetRange> gap = partition_.log().gap_from(cursor_);
  return gap ? std::optional(std::max(gap->begin, cursor_)) : std::nullopt;
}

void GapRepair::skip_to(int64_t offset) {
  lacked_ = lacked_ || offset > next_offset().value_or(offset);
  cursor_ = std::max(cursor_, offset);
}

// This replica may have compacted the tombstones of these records, and its transaction indexes may have been rebuilt
// without them. An offset with the same leader epoch holds the same record on both replicas.
bool GapRepair::can_insert(const proto::BatchView& batch) const {
  return !partition_.config().compact_policy && !batch.transactional() && !batch.control() &&
         batch.partition_leader_epoch() == partition_.log().epoch_of(batch.last_offset());
}

bool GapRepair::take(Bytes records, int64_t high_watermark) {
  const std::optional<storage::OffsetRange> gap = partition_.log().gap_from(cursor_);
  if (!gap) return true;
  gap_begin_ = gap->begin;
  cursor_ = std::max(cursor_, gap->begin);
  // A leader also sends nothing if its response is full or throttled.
  if (records.empty() && cursor_ >= high_watermark) skip_to(gap->end);
  proto::BatchIterator batches(records);
  for (auto batch = batches.next(); batch && cursor_ < gap->end; batch = batches.next()) {
    const bool at_log_start = cursor_ == partition_.log().local_log_start_offset();
    const bool fits = batch->base_offset() >= (at_log_start ? 0 : cursor_) && batch->base_offset() < gap->end &&
                      batch->last_offset() >= std::max(cursor_, batch->base_offset()) &&
                      batch->last_offset() < gap->end;
    if (!fits || batch->crc() != batch->computed_crc()) {
      skip_to(gap->end);
    } else if (batch->count() == 0) {
      skip_to(batch->next_offset());
    } else if (!can_insert(*batch)) {
      return false;
    } else {
      skip_to(batch->base_offset());
      taken_.insert(taken_.end(), batch->bytes().begin(), batch->bytes().end());
      cursor_ = batch->next_offset();
      has_batches_ = true;
    }
  }
  if (batches.error()) skip_to(gap->end);
  return true;
}

storage::DirectoryWork::Work GapRepair::next_job() {
  return [fill = files_, batches = std::exchange(taken_, {}), begin = gap_begin_,
          last = !next_offset()](FileSystem& files) {
    const Status wrote = fill->write(files, batches, begin);
    return wrote && last ? fill->commit(files) : wrote;
  };
}

}  // namespace pelton::broker
