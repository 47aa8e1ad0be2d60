// Finds the holes of a log (load_plan.h), and the segments whose indexes need rebuilding. It changes no file.
//
// The first batch of every segment is checked for its format. After a clean shutdown, only the end of the last segment
// is read besides. Otherwise every batch from the resume point on, or from the segment of the recovery point, is
// checked for size, magic, CRC and ascending offsets, and so is every earlier segment whose indexes need rebuilding.
// The end of every segment is read too, in order to find segments that are missing. In a replicated log, the damage
// that can be healed is recorded in Segment::damage. The search ends at a hole that ends the log.
//
// Owner shard: the log's. Blocking.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "storage/log/core/log_parts.h"
#include "storage/log/recovery/load_plan.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {

struct Inspection {
  std::vector<LogHole> holes;
  // This is an index into Log::Parts::segments. It is unset if the files are as a clean shutdown leaves them.
  std::optional<size_t> recover_from;
  bool resumes = false;  // The recovery of that segment starts at the resume point.
  int64_t next_offset = 0;
  std::vector<size_t> reindex;           // Segments before recover_from that need new indexes.
  std::vector<OffsetRange> gap_markers;  // These segments hold only a gap marker.
};

inline Role role_of(const LogConfig& config) { return config.replicated ? Role::kReplica : Role::kSingleNode; }

DamageSurvey survey_of(Log::Parts& log, const Expected& expected, size_t index, bool epochs_may_lag);

// With `check_from`, every batch from the segment with that offset on is checked, and none is healed. `reported` lets a
// repeated refusal take the end of the log from its report.
Result<Inspection> inspect_log(Log::Parts& log, const Expected& expected, std::optional<int64_t> check_from,
                               const std::optional<Loss>& reported);

}  // namespace pelton::storage
