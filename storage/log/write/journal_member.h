// What a Journal knows about a log that has live entries in it (journal.h).
#pragma once

#include <cstdint>

#include "storage/log/core/log.h"

namespace pelton::storage {

struct JournalMember {
  // The first of a log's entries in a range of rounds.
  struct Start {
    int64_t offset = -1;    // It is -1 if there is none.
    uint64_t sequence = 0;  // No round before it has a live entry of the log, and no later one a released entry.
  };

  Log::Parts* log = nullptr;  // It is null after the log has been destroyed.
  Start before_cut;
  Start after_cut;
  int64_t cut_offset = 0;  // The entries before the cut end here.
  uint64_t lane_end = 0;   // The newest entry ends at this position of the lane.
  // The newest release ends at this position of the lane, or at 0 if there is none. It covers the entries up to the
  // offset. A member without a log has no live entry after its release.
  uint64_t release_end = 0;
  int64_t release_offset = 0;
  bool kept = false;  // The release in flight leaves its entries live.
};

}  // namespace pelton::storage
