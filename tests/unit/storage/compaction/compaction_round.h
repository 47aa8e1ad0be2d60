// A round of compaction as the broker runs it, without its threads: the shard may be in the middle of a lookup while a
// helper works.
#pragma once

#include "storage/compaction/compaction.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "tests/unit/storage/harness.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::test {

inline constexpr size_t kRoomForKeys = 1 << 20;

inline Compaction::Step run_beside_lookup(Harness& h, Compaction& round) {
  ReadsAtOnce lookup(*h.storage->files, nullptr);
  return round.run();
}

// Ends after `steps` when the process dies then. Returns where the compacted part of the log ends, -1: nothing was due,
// or it did not come to its end.
inline int64_t compact(Harness& h, int64_t now_ms, size_t room = kRoomForKeys, int steps = 1 << 20) {
  LogPosition stable = h.log->reader().first_unstable(h.log->next_offset()).value_or(h.log->written_end());
  auto plan = h.log->compaction().plan(now_ms, stable);
  if (!plan) return -1;
  plan->max_key_bytes = room;
  Compaction round(std::move(*plan));
  while (steps-- > 0) {
    Compaction::Step step = run_beside_lookup(h, round);
    EXPECT_NE(step, Compaction::Step::kFailed) << to_string(round.error());
    if (step == Compaction::Step::kFailed) return -1;
    if (step == Compaction::Step::kRewritten) {
      EXPECT_TRUE(test::apply_step(*h.storage, *h.log, round, Compaction::Step::kRewritten));
    }
    if (step == Compaction::Step::kSwap) {
      EXPECT_TRUE(test::apply_step(*h.storage, *h.log, round, step));
    }
    if (step != Compaction::Step::kDone) continue;
    h.log->compaction().set_clean_end(round.clean_end());
    if (round.merges_everything()) h.log->compaction().note_merge_done();
    return round.clean_end();
  }
  return -1;
}

}  // namespace pelton::storage::test
