// SegmentAccess decides whether an activity may touch a log's segments now.
// docs/design/storage.md#access-to-the-segments gives the reasons for its table.
//
// Work that was planned before a truncation or a repair notices that by Log::truncations().
//
// A new activity needs a row at its position in the table, in that document and in segment_access_test.cc. A lasting
// one also needs a column in every row, and a call of end() on each path that ends it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "reactor/base/invariant.h"
#include "storage/log/core/lifecycle.h"

namespace pelton::storage {

enum class Activity : uint8_t {
  // These last from begin() to end(), and exclude others meanwhile.
  kCreation,    // A new log has no files yet.
  kTruncation,  // It begins with the request, and never ends if it fails.
  kCut,         // A file thread changes the files for the truncation.
  kRenames,     // A step of retention, compaction or repair renames segment files, until its result is collected.
  kSwap,        // A merged segment is replacing its sources, in several steps of renames.
  kSwitch,      // A move copies the rest of the log and renames its directory.
  kTail,        // Some written batches are not in the file yet. A batch asks for this before it joins them.

  // These only ask.
  kRead,
  kUpdate,       // It changes the log start, the remote end or the producers, in memory.
  kBookkeeping,  // It takes the result of a sync, or schedules other work.
  kAppend,
  kWrite,
  kSync,       // It syncs or opens the active segment.
  kDirectory,  // It saves a small file in the log's directory, or checks that the directory exists.
  kWriteback,  // It writes segments back, or saves a resume point.
  kRetention,
  kRetentionScan,
  kCompaction,
  kUpload,
  kVerification,
  kRepair,
  kCopy,  // It is a pass of a move.
  kCount,
};

enum class Access : uint8_t { kGranted, kWait, kRefused };

class SegmentAccess {
 public:
  static constexpr size_t kLasting = std::to_underlying(Activity::kRead);
  static constexpr size_t kActivities = std::to_underlying(Activity::kCount);

  explicit SegmentAccess(const Lifecycle& state) : state_(state) {}

  // A refusal takes precedence over a wait.
  [[nodiscard]] Access ask(Activity activity) const {
    const Rule rule = kRules[std::to_underlying(activity)];
    const unsigned obstacles = (active_ << 1U) | (state_.stopped() ? 1U : 0U);
    if ((obstacles & rule.refused_by) != 0) return Access::kRefused;
    return (obstacles & rule.waits_for) != 0 ? Access::kWait : Access::kGranted;
  }
  [[nodiscard]] bool may(Activity activity) const { return ask(activity) == Access::kGranted; }

  // These three take a lasting activity. end() does nothing unless it is active.
  void begin(Activity activity) {
    expect_invariant(std::to_underlying(activity) < kLasting && may(activity), "an activity begins only when it may");
    active_ |= bit_of(activity);
  }
  void end(Activity activity) { active_ &= ~bit_of(activity); }
  [[nodiscard]] bool is_active(Activity activity) const { return (active_ & bit_of(activity)) != 0; }

  // Returns whether producers wait for an activity, which should then get the disk first.
  [[nodiscard]] bool delays_appends() const { return is_active(Activity::kTruncation) || is_active(Activity::kSwitch); }

 private:
  struct Rule {
    // NOLINTNEXTLINE(google-explicit-constructor): The table is easier to read without the name of the type.
    consteval Rule(const char* cells) {
      const std::string_view row(cells);
      for (size_t column = 0; column <= kLasting; ++column) {
        if (row[column * 2] == 'x') refused_by |= 1U << column;
        if (row[column * 2] == 'w') waits_for |= 1U << column;
      }
    }
    unsigned refused_by = 0;
    unsigned waits_for = 0;
  };

  static constexpr unsigned bit_of(Activity activity) { return 1U << std::to_underlying(activity); }

  static const std::array<Rule, kActivities> kRules;

  const Lifecycle& state_;
  unsigned active_ = 0;
};

// The columns are a stopped log, kCreation, kTruncation, kCut, kRenames, kSwap, kSwitch and kTail. An activity gives up
// at an x. At a w, it arranges its own next attempt.
inline constexpr std::array<SegmentAccess::Rule, SegmentAccess::kActivities> SegmentAccess::kRules = {
    "x x x x x x x .",  // kCreation
    "x . x x . . . .",  // kTruncation
    "x w . x . . w w",  // kCut
    "x . x x w . w .",  // kRenames
    "x . x x . x w .",  // kSwap
    ". w w w w w x .",  // kSwitch
    "x x x x . . x .",  // kTail
    ". . x x . . . .",  // kRead
    ". . x x . . . .",  // kUpdate
    "x . . x . . . .",  // kBookkeeping
    "x . x x . . . .",  // kAppend
    ". . . . . . w .",  // kWrite
    "x w . x . . . .",  // kSync
    "x w . x . . w .",  // kDirectory
    "x . x x . . w .",  // kWriteback
    "x . x x . . w .",  // kRetention
    "x w x x w . w .",  // kRetentionScan
    "x . x x . . . .",  // kCompaction
    "x w x x . . . .",  // kUpload
    "x . w x w . w .",  // kVerification
    "x . x x w w w w",  // kRepair
    ". w w w . w . .",  // kCopy
};

}  // namespace pelton::storage
