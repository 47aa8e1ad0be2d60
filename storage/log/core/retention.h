// Retention deletes the expired segments of a log, in the steps that Log::apply_retention describes.
//
// A pass rolls the log at most once, unless the roll failed and a deletion may have made room for it.
//
// A segment's age comes from its file's modification time only if its batches have no timestamp, or if damage hides
// some of them and that time is later. A segment that cannot be read does not expire by time. retention.ms moves the
// log start past missing segments only when a later segment expires, because their age is unknown.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "storage/log/core/log.h"

namespace pelton::storage {

class Retention {
 public:
  // These are the ranges of a log's missing segments, in ascending order.
  using Gaps = std::span<const OffsetRange>;

  // Reads everything that the next apply() needs.
  void prefetch(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark);
  int apply(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark);
  void end_pass() { roll_ = Roll::kNone; }

 private:
  enum class Roll : uint8_t { kNone, kRunning, kEnded };

  int step(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark);
  // Rolls so that the active segment can be deleted.
  void start_roll(Log::Parts& log);

  std::optional<bool> unfinished_;  // prefetch() records here whether it stopped at its read budget.
  Roll roll_ = Roll::kNone;
  Status roll_outcome_;
};

}  // namespace pelton::storage
