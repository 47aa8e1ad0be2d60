// What a log keeps for the paced writeback of its segments (writeback.h), for its catch-up (catch_up.h), and for the
// budget of its disk (write_gate.h).
#pragma once

#include <cstdint>

#include "reactor/base/intrusive_list.h"

namespace pelton::storage {

class WriteGate;
class Writeback;

// The gate has this many bytes of the log as unwritten (unwritten_logs.h). It is null while there are none.
struct UnwrittenShare : ListHook<> {
  WriteGate* gate = nullptr;
  uint64_t bytes = 0;
  uint64_t stuck_ns = 0;      // Without progress, the log counts as stuck from this time on.
  bool may_be_clean = false;  // The kernel may have written the bytes long ago, so their sync shows no speed.
};

struct WritebackState {
  // Everything before this place has been written back, which does not make it durable.
  int64_t segment_base = 0;
  uint64_t position = 0;

  // These two are set while the log waits for a step or is in one. The size is its part of the queue's backlog.
  Writeback* queue = nullptr;
  uint64_t queued_bytes = 0;

  int64_t goal = 0;             // A sync up to this offset follows the writeback. It is 0 if none does.
  bool sync_requested = false;  // A sync has been requested since the last step began.

  bool catch_up_paced = false;
  int64_t catch_up_end = -1;  // No commit waits for the batches below this offset.
};

}  // namespace pelton::storage
