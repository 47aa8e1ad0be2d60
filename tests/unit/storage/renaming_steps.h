// Helpers that repeat a step of retention or compaction until its renames have finished, as the broker does.
#pragma once

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <memory>

#include "storage/compaction/compaction.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/shard_storage.h"

namespace pelton::storage::test {

// Returns the number of segments that the first step of retention deletes.
inline int retain(ShardStorage& storage, Log& log, int64_t now_ms, int64_t high_watermark) {
  const uint64_t size = log.size_bytes();
  for (int turn = 0; turn < 1000; ++turn) {
    const int result = log.apply_retention(now_ms, high_watermark);
    if (result == 0 || log.size_bytes() != size) return result;
    storage.loop.run_turn(false);
  }
  ADD_FAILURE() << "retention does not finish";
  return 0;
}

// Applies a step of kRewritten or kSwap.
inline Status apply_step(ShardStorage& storage, Log& log, Compaction& round, Compaction::Step step) {
  auto attempt = [&] {
    if (step == Compaction::Step::kSwap) return log.compaction().advance_swap(round.swap());
    return log.compaction().put_in_place(round.rewritten().base_offset, round.rewritten().size);
  };
  const Status started = attempt();
  if (started || started.error().code != EINPROGRESS) return started;
  storage.files->work().finish(log.directory());
  return attempt();
}

}  // namespace pelton::storage::test
