// The rules for the disk work of a replica that is outside the ISR (docs/design/follower.md#catching-up).
//
// No commit waits for its batches. They are therefore written on a worker thread, written back while further ones
// arrive, and synced only now and then. The follower waits while the disk is too far behind.
#pragma once

#include <cstdint>

#include "storage/log/core/log.h"

namespace pelton::storage {

// Returns whether the log has written nothing beyond what Log::note_catching_up() has covered.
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
