// LogFindings holds the missing and the damaged ranges of a log, and what else its load has found out.
//
// It changes only through its events. All lists of ranges ascend.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "storage/log/core/log.h"

namespace pelton::storage {

class Segment;

class LogFindings {
 public:
  explicit LogFindings(const Log::Parts& log) : log_(log) {}

  // These three return the first range that reaches beyond `offset`, without the offsets before the local log start.
  [[nodiscard]] std::optional<OffsetRange> missing_from(int64_t offset) const;
  [[nodiscard]] std::optional<OffsetRange> damage_from(int64_t offset) const;
  // This one covers both kinds, but only in a replicated log, where they await a repair.
  [[nodiscard]] std::optional<OffsetRange> gap_from(int64_t offset) const;
  [[nodiscard]] bool needs_repair() const { return gap_from(0) || !found_.rewrites.empty(); }
  // Returns whether aborted and committed records may be mistaken for each other until a repair.
  [[nodiscard]] bool has_uncertain_transactions() const { return found_.skipped_damage && needs_repair(); }
  [[nodiscard]] bool is_gap_marker(int64_t segment_base) const;

  // LoadFindings describes these.
  [[nodiscard]] const std::vector<OffsetRange>& gaps() const { return found_.gaps; }
  [[nodiscard]] const std::vector<OffsetRange>& damage() const { return found_.damage; }
  [[nodiscard]] const std::vector<int64_t>& rewrites() const { return found_.rewrites; }
  [[nodiscard]] bool adopted() const { return found_.adopted; }
  [[nodiscard]] int64_t modified_ms() const { return found_.modified_ms; }
  [[nodiscard]] int64_t unconfirmed_epoch_end() const { return found_.unconfirmed_epoch_end; }

  void on_loaded(LoadFindings found) { found_ = std::move(found); }
  // Records the range and returns true, unless it overlaps a known one or is not in the log.
  bool on_damage(OffsetRange range);
  // Damage has kept a transaction index from being rebuilt.
  void on_aborts_lost() { found_.skipped_damage = true; }
  // A verification has read these offsets from the disk, and has found no damage.
  void on_verified(OffsetRange offsets);
  void on_start_raised();
  // With `restart`, no batch stays.
  void on_truncation(int64_t offset, bool restart);

  // A repair reports these. The first drops the rewrites of segments that are gone.
  void on_repair_began();
  void on_damage_beyond_end(int64_t offset);
  // The segment, which ends at `end_offset`, has the spans that its survey has found.
  void on_surveyed(const Segment& segment, int64_t end_offset);
  // A new segment with these offsets has no damage.
  void on_restored(OffsetRange offsets);
  // That segment has taken the place of missing ones, for which the segment at `stand_in_base` stood.
  void on_gap_filled(OffsetRange offsets, int64_t stand_in_base);

 private:
  const Log::Parts& log_;
  LoadFindings found_;
};

}  // namespace pelton::storage
