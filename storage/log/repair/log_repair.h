// LogRepair makes one pass over the missing and damaged ranges of a running log (docs/design/healing.md).
//
// A range that an operator has given up becomes placeholders, as after `pelton-cli log repair`, as far as no replica
// supplies it. Its damaged bytes go to a *.cut file.
//
// The surveys of a disk run one at a time and outside the logs' own queues, so a bad sector delays no roll. Batches are
// requested from the leader and the ISR first. A wrong length, magic byte, base offset or epoch alone needs no fetch.
// An active segment is rolled before it is rewritten with new indexes, and bytes that no replica could replace stay as
// they are. The new file is renamed into place when the journal has released the segment.
//
// It is a state machine without timers or connections. Its caller runs the jobs and fetches the batches that next()
// asks for. The log's shard owns the object, and only its destructor may run after the log has been destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/file/directory_work.h"
#include "storage/file/space_limit.h"
#include "storage/log/repair/range_copy.h"
#include "storage/log/repair/segment_splice.h"

namespace pelton::storage {

class LogRepair {
 public:
  enum class Step : uint8_t {
    kWork,         // Run take_job(), in the log's queue if job_writes(). After an error, call abandon_segment().
    kFetch,        // Pass batches to take() until it has enough. If no replica has them, call skip_range().
    kWait,         // Call next() again after a short pause.
    kPostponed,    // A segment was left for a later pass. Call next() again.
    kNeedsRefill,  // A segment was left, because its replay would lack a snapshot. Call next() again.
    kDone,
    kRestart,  // The segments have changed, so the findings need another pass.
    kReload,   // Restored batches change the producer state, which only a load rebuilds.
  };

  struct Installed {
    std::string path;               // The segment has been replaced.
    std::vector<OffsetRange> lost;  // These offsets were given up.
  };

  // The pass gives up the ranges inside `accepted` that it cannot repair.
  explicit LogRepair(Log& log, OffsetRange accepted = {});
  ~LogRepair();
  LogRepair(const LogRepair&) = delete;
  LogRepair& operator=(const LogRepair&) = delete;

  // Unless `may_reload` is set or a loss is accepted in it, a segment that would need kReload is left as it is.
  Step next(bool may_reload);
  DirectoryWork::Work take_job() { return std::move(job_); }
  [[nodiscard]] bool job_writes() const { return phase_ >= Phase::kCopy && phase_ != Phase::kFindMarkers; }
  void abandon_segment(SysError error);

  // These apply after kFetch.
  [[nodiscard]] int64_t fetch_offset() const { return copy_->next_offset(); }
  CopyProgress take(Bytes records);
  // After CopyProgress::kLacks, it returns whether that replica may have later records of the range.
  [[nodiscard]] bool source_has_rest() const { return copy_->resume_offset().has_value(); }
  void end_source() { copy_->end_source(); }
  void skip_range() { skips_range_ = true; }

  // Returns the segments that have been repaired since the last call.
  std::vector<Installed> take_repaired() { return std::exchange(repaired_, {}); }

 private:
  enum class Phase : uint8_t { kChoose, kSurvey, kCount, kCopy, kClose, kFindMarkers, kSplice, kInstall };

  // Each of these returns nothing if the next phase can follow at once.
  std::optional<Step> run_phase();
  std::optional<Step> choose();
  std::optional<Step> survey();
  std::optional<Step> count_later_records();
  std::optional<Step> copy();
  std::optional<Step> close_segment();
  std::optional<Step> find_markers();
  std::optional<Step> splice();

  [[nodiscard]] Segment& segment() const;
  [[nodiscard]] int64_t segment_end() const;
  [[nodiscard]] bool segment_changed() const;
  [[nodiscard]] bool is_stand_in() const;
  [[nodiscard]] bool needs_replay() const;
  [[nodiscard]] bool lacks_start_snapshot() const;
  bool begin_survey();
  void begin_segment(int64_t offset);
  void begin_gap(OffsetRange gap);
  void begin_span();
  void begin_range(const RangeCopy::Target& target);
  bool give_up_some();
  void end_range();
  void install();
  void end_segment();

  Log::Parts& parts_;
  DirectoryWork& jobs_;
  std::shared_ptr<const std::string> directory_;
  OffsetRange accepted_;
  std::shared_ptr<SpaceLimit> space_ = std::make_shared<SpaceLimit>();
  uint32_t truncations_;
  Phase phase_ = Phase::kChoose;
  DirectoryWork::Work job_;
  int64_t surveyed_to_ = 0;
  int64_t filled_to_ = 0;
  std::set<int64_t> to_rewrite_;
  std::vector<Installed> repaired_;
  bool may_reload_ = false;
  bool needs_restart_ = false;

  // These describe the current segment, which is the one before the gap if `gap_` is set.
  int64_t base_offset_ = 0;
  std::optional<OffsetRange> gap_;
  int64_t counted_to_ = 0;
  std::shared_ptr<int64_t> removed_records_;  // It counts those between the gap and `counted_to_`.
  std::shared_ptr<DamageSurvey> survey_;
  std::shared_ptr<SegmentSplice> splice_;
  std::deque<SegmentSplice::Piece> pieces_;
  std::optional<RangeCopy> copy_;
  OffsetRange range_;                     // These are the offsets of `copy_`.
  std::optional<int64_t> resume_offset_;  // A replica may have the range from this offset on.
  int64_t given_up_to_ = 0;
  std::vector<OffsetRange> holes_;  // These offsets have become placeholders.
  std::shared_ptr<MarkerBatches> markers_;
  size_t next_span_ = 0;
  uint64_t fetched_bytes_ = 0;
  bool skips_range_ = false;
  bool improves_ = false;
  bool adds_epochs_ = false;  // Only a replay lists the leader epochs of the fetched batches.
  bool keeps_damage_ = false;
  bool replays_ = false;
};

}  // namespace pelton::storage
