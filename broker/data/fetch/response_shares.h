// ResponseShares hands out the bytes of a response to the slots that need the disk, before anything is loaded for them
// (docs/design/fetch.md#reads-from-the-disk).
//
// It works in rounds. A round visits the slots in their order, with a generous estimate of what each takes. The next
// round hands out what they have left. The fetch's origin shard owns the object.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/data/fetch/fetch_slot.h"

namespace pelton::broker {

// Returns the bytes of the slot's slice that the response carries, if the slots before it carry `sent` bytes.
uint32_t share_of(const FetchSlot& slot, uint64_t sent, int32_t max_bytes);

class ResponseShares {
 public:
  enum class Verdict : uint8_t { kSkip, kLoad, kEndRound };

  // Returns the index of the first slot to offer. The shares of the earlier ones are final.
  size_t begin_round();
  // Each following slot must be offered until the round ends. With kLoad, the slot has got its `granted_after`.
  // A fetch that is `overdue` loads only what it needs for its first batch.
  Verdict offer(FetchSlot& slot, int32_t max_bytes, bool overdue);
  // Returns whether this round has given any slot a share. If not, the hand-out is complete.
  [[nodiscard]] bool has_loads() const { return has_loads_; }

 private:
  size_t final_slots_ = 0;
  uint64_t final_bytes_ = 0;
  uint64_t planned_bytes_ = 0;
  bool has_loads_ = false;
};

}  // namespace pelton::broker
