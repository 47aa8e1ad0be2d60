// The pure rules for what a damaged log means (docs/design/recovery.md#loading-a-log).
//
// expect() derives from the evidence what a log must contain. A *hole* is any range without valid batches, and
// judge_hole() is the one table for them. The broker's load finds the holes and carries out plan_load().
// `pelton-cli log` finds them too, and follows judge_hole() for each, because a repair continues after a hole.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "storage/log/core/log.h"
#include "storage/log/recovery/log_evidence.h"
#include "storage/segment/loss_marker.h"

namespace pelton::storage {

struct Expected {
  const Evidence* evidence = nullptr;
  int64_t log_start = 0;
  int64_t local_start = 0;  // The segments must hold the offsets from here on. It is at most the oldest one's base.
  int64_t durable_end = 0;
  bool clean = false;                   // Only the end of the log has to be read.
  int64_t recovery_point = 0;           // Otherwise the scan begins in the segment with this offset,
  const ResumePoint* resume = nullptr;  // or at this point, if that segment has it.
  int64_t known_gaps_end = 0;           // An earlier load has found that no hole below this offset is a torn tail.
  bool needs_store = false;             // The log has lost all that it knew about its remote records.
  std::optional<TierMarker> tier;       // It is set for a tiered log.
  bool tier_outdated = false;           // The stored marker has to be written again.
};

// The result refers to `evidence`.
Expected expect(const Evidence& evidence);

struct LogHole {
  enum class Kind : uint8_t {
    kGap,            // The next segment does not continue the previous one, or the log's first segments are missing.
    kBytes,          // These bytes are no valid batches.
    kPadding,        // A segment ends in zeros, and the next one continues it.
    kForeignFormat,  // An intact batch has a format that Pelton cannot read.
    kShortEnd,       // The log ends here.
    kStartSnapshot,  // The snapshot at the oldest segment is damaged, and earlier records are in the object store.
  };

  Kind kind = Kind::kBytes;
  size_t segment = 0;  // The valid batches end at `position` of the segment with this index.
  uint64_t position = 0;
  int64_t first_offset = 0;
  int64_t end_offset = 0;
  int64_t log_end = 0;         // This is the offset after the last batch of the log's files.
  bool may_be_torn = false;    // It lies in the part of the log that a crash can have left half-written.
  bool bounded = false;        // Valid batches or headers show where it ends.
  bool correctable = false;    // The CRC and the neighbors reveal the right header.
  bool unreadable = false;     // A read has failed, so the bytes may be intact.
  bool covers_marker = false;  // A leader has sent a gap marker for some of these offsets.
  std::string format;
};

enum class Role : uint8_t { kSingleNode, kReplica, kRepair };

enum class Remedy : uint8_t {
  kIgnore,
  kTrim,
  kAskStore,
  kReport,       // The log is served, and the gap counts as missing records. A replica then copies them.
  kHeal,         // The log is served, and another replica replaces the damaged bytes.
  kPlaceholder,  // Empty batches take the place of the records.
  // The remaining ones end the log at the hole, and ascend in gravity.
  kCut,
  kCutAccepted,  // A single node also skips the lost offsets.
  kRetry,
  kRefuse,  // A replica is then refilled, and a repair is left to the operator.
};

inline bool ends_log(Remedy remedy) { return remedy >= Remedy::kCut; }

// `accepted` is set if the operator's marker is present, and has the loss that it may accept.
Remedy judge_hole(const Expected& expected, const LogHole& hole, Role role, const std::optional<Loss>& accepted);

struct LoadPlan {
  std::optional<LogHole> stop;  // This is the first of the holes with the gravest remedy that ends the log.
  Remedy remedy = Remedy::kIgnore;
  Loss loss;                 // A cut there loses these offsets.
  bool keeps_bytes = false;  // They go to *.cut files.
  int64_t continued_at = 0;  // After such a cut, the log continues at this offset.
  int64_t log_start = 0;
  std::vector<OffsetRange> gaps;          // These are served as missing records.
  std::vector<OffsetRange> known_gaps;    // Later loads have to know these gaps. They ascend.
  std::vector<int64_t> void_acceptances;  // The .accepted-gap files at these offsets match no gap.
  std::vector<LogHole> padding;
  std::vector<int64_t> compacted_gaps;  // The evidence for the gaps before these segments does not outlast a crash.
  std::vector<int64_t> leftovers;       // These .log.deleted files explain no gap.
};

LoadPlan plan_load(const Expected& expected, std::span<const LogHole> holes, Role role,
                   const std::optional<Loss>& accepted);

}  // namespace pelton::storage
