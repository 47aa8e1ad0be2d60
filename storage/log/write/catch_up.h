// The rules for the disk work of a replica that is outside the ISR (docs/design/follower.md#catching-up).
//
// No commit waits for its batches. They are therefore written on a worker thread, written back while further ones
// arrive, and synced only now and then. The disk's budget bounds what is unwritten (write_gate.h).
#pragma once

#include <cstdint>

#include "storage/log/core/log.h"

namespace pelton::storage {

// The follower's view of these rules. It is temporary, like LogReader.
class CatchUp {
 public:
  explicit CatchUp(Log::Parts& log) : log_(log) {}

  // No commit waits for the batches that have just been appended. Their syncs are postponed until one of the next two
  // calls. With `paced`, they also take turns.
  void on_appended(bool paced);
  void request_sync();
  void end();
  // Returns whether the replica has to wait before it fetches more, because a sync is due and the writeback must reach
  // the end first. on_synced is a reason to ask again.
  [[nodiscard]] bool is_ahead() const;

 private:
  Log::Parts& log_;
};

// Returns whether the log has written nothing beyond what CatchUp::on_appended() has covered.
bool is_catching_up(const Log::Parts& log);
// Returns whether a write of such batches, which ends at `end_offset`, has to leave the shard.
bool is_bulk_catch_up(const Log::Parts& log, int64_t end_offset, uint64_t bytes);
// Returns the size of the largest system call for that write, or 0 if it has no limit.
uint64_t catch_up_call_bytes(const Log::Parts& log, int64_t end_offset);
// Replaces the rules of flush.messages and flush.ms after a write of a log that is catching up.
void after_catch_up_write(Log::Parts& log);
// Asks that the log becomes durable, after its writeback if that is paced. SyncQueue::start() begins that.
void want_catch_up_sync(Log::Parts& log);

}  // namespace pelton::storage
