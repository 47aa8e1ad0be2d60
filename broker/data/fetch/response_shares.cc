#include "broker/data/fetch/response_shares.h"

#include <algorithm>

namespace pelton::broker {

uint32_t share_of(const FetchSlot& slot, uint64_t sent, int32_t max_bytes) {
  if (slot.slice.length == 0) return 0;
  const int64_t left = max_bytes - static_cast<int64_t>(sent);
  auto take = static_cast<uint32_t>(std::clamp<int64_t>(left, 0, slot.slice.length));
  // Several slots may have their first batch whole, but only the first of all may exceed its limits.
  const bool whole = std::min<int64_t>(take, slot.max_bytes) >= slot.slice.first_batch_bytes;
  if (!whole) take = sent > 0 ? 0 : slot.slice.first_batch_bytes;
  // A stream can continue only after its whole slice.
  if (slot.stream.active() && take < slot.slice.length) return sent > 0 ? 0 : slot.slice.length;
  return std::min(take, slot.slice.length);
}

size_t ResponseShares::begin_round() {
  planned_bytes_ = final_bytes_;
  has_loads_ = false;
  return final_slots_;
}

ResponseShares::Verdict ResponseShares::offer(FetchSlot& slot, int32_t max_bytes, bool overdue) {
  if (!slot.cold_bytes) {
    // A loaded batch counts even if it does not fit. The rest of a response would otherwise load every other partition.
    planned_bytes_ += slot.granted_after ? slot.slice.length : share_of(slot, planned_bytes_, max_bytes);
    if (!has_loads_) {
      ++final_slots_;
      final_bytes_ = planned_bytes_;
    }
    return Verdict::kSkip;
  }
  const int64_t left = overdue ? 0 : max_bytes - static_cast<int64_t>(planned_bytes_);
  // A share that the response's limit cuts short waits until the shares before it are final.
  if (planned_bytes_ > 0 && (left <= 0 || (has_loads_ && left < *slot.cold_bytes))) return Verdict::kEndRound;
  slot.granted_after = static_cast<uint32_t>(planned_bytes_);
  planned_bytes_ += *slot.cold_bytes;
  has_loads_ = true;
  return Verdict::kLoad;
}

}  // namespace pelton::broker
