#include "storage/log/repair/log_repair.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>

#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/repair/segment_install.h"
#include "storage/log/write/log_tail.h"

namespace pelton::storage {
namespace {

// A roll of the log waits for the job that is running in its directory.
constexpr uint64_t kRepairStepBytes = uint64_t{8} << 20;

using PieceKind = SegmentSplice::Piece::Kind;

Status subtract_records(FileSystem& files, const std::string& path, uint64_t size, int64_t& total) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  HeaderReader headers(files, file->fd(), 0, size);
  while (headers.next() == ReadStep::kBatch) total -= headers.header().count();
  return {};
}

}  // namespace

LogRepair::LogRepair(Log& log, OffsetRange accepted)
    : parts_(*log.parts_),
      jobs_(parts_.storage.files->work()),
      directory_(parts_.directory),
      accepted_(accepted),
      truncations_(parts_.truncations) {
  parts_.findings.on_repair_began();
  for (const int64_t base : parts_.findings.rewrites()) {
    to_rewrite_.insert(base);
    // The copy checks every batch, so only a finding needs another survey.
    SurveyState& state = parts_.segments.holding(base).survey;
    if (state == SurveyState::kNone) state = SurveyState::kRunning;
  }
}

LogRepair::~LogRepair() { end_segment(); }

Segment& LogRepair::segment() const { return parts_.segments.holding(base_offset_); }

int64_t LogRepair::segment_end() const {
  return parts_.segments.end_of(parts_.segments.index_of(base_offset_), parts_.offsets.written_end().offset);
}

// Compaction replaces a segment with one that has not been surveyed.
bool LogRepair::segment_changed() const {
  if (phase_ == Phase::kChoose) return false;
  return segment().base_offset() != base_offset_ || (!gap_ && segment().survey == SurveyState::kNone);
}

// Returns whether the segment has no records, and only represents a gap.
bool LogRepair::is_stand_in() const { return segment().size() == 0 || parts_.findings.is_gap_marker(base_offset_); }

LogRepair::Step LogRepair::next(bool may_reload) {
  may_reload_ = may_reload;
  if (phase_ == Phase::kInstall && !parts_.state.failed()) {
    if (parts_.access.is_active(Activity::kTruncation) || parts_.truncations == truncations_) return Step::kWait;
    ++truncations_;
    repaired_.push_back({parts_.path(segment_file_name(base_offset_, kLogSuffix)), holes_});
    if (replays_) return Step::kReload;
    end_segment();
  }
  while (parts_.access.ask(Activity::kRepair) != Access::kRefused && parts_.truncations == truncations_ &&
         parts_.directory == directory_ && !segment_changed()) {
    if (!may_after_tail(parts_, Activity::kRepair)) return Step::kWait;
    if (const std::optional<Step> step = run_phase()) return *step;
  }
  return Step::kRestart;
}

std::optional<LogRepair::Step> LogRepair::run_phase() {
  switch (phase_) {
    case Phase::kChoose:
      return choose();
    case Phase::kSurvey:
      return survey();
    case Phase::kCount:
      return count_later_records();
    case Phase::kCopy:
      return copy();
    case Phase::kClose:
      return close_segment();
    case Phase::kFindMarkers:
      return find_markers();
    case Phase::kSplice:
      return splice();
    case Phase::kInstall:
      break;
  }
  return Step::kWait;
}

// All surveys come first, because they release the intact batches to readers and to the repairs of other replicas.
std::optional<LogRepair::Step> LogRepair::choose() {
  if (begin_survey()) return std::nullopt;
  if (!to_rewrite_.empty()) {
    begin_segment(to_rewrite_.extract(to_rewrite_.begin()).value());
    // If all batches are intact, the fault was in an index, or on the disk below the page cache.
    improves_ = segment().damage.empty() && segment().size() > 0;
  } else if (const std::optional<OffsetRange> gap = parts_.findings.missing_from(filled_to_)) {
    begin_gap({std::max(gap->begin, filled_to_), gap->end});
  } else {
    return needs_restart_ ? Step::kRestart : Step::kDone;
  }
  return std::nullopt;
}

bool LogRepair::begin_survey() {
  while (const std::optional<OffsetRange> range = parts_.findings.damage_from(surveyed_to_)) {
    const int64_t offset = std::max(range->begin, surveyed_to_);
    if (offset >= parts_.offsets.written_end().offset) {
      parts_.findings.on_damage_beyond_end(offset);
      break;
    }
    Segment& found = parts_.segments.holding(offset);
    base_offset_ = found.base_offset();
    surveyed_to_ = segment_end();
    to_rewrite_.insert(base_offset_);
    if (found.survey == SurveyState::kDone && std::ranges::none_of(found.damage, &DamagedSpan::may_be_intact)) continue;
    found.survey = SurveyState::kRunning;
    const std::optional<OffsetRange> gap = parts_.findings.missing_from(base_offset_);
    const int64_t expected_end = gap && !is_stand_in() ? std::min(gap->begin, surveyed_to_) : surveyed_to_;
    survey_ = std::make_shared<DamageSurvey>(DamageSurvey{.path = found.path(kLogSuffix),
                                                          .size = found.written(),
                                                          .limits = {base_offset_, surveyed_to_, expected_end},
                                                          .epochs = parts_.epochs.history()});
    phase_ = Phase::kSurvey;
    return true;
  }
  return false;
}

std::optional<LogRepair::Step> LogRepair::survey() {
  if (!survey_->done) {
    job_ = [running = survey_](FileSystem& files) { return running->step(files, kRepairStepBytes); };
    return Step::kWork;
  }
  if (std::ranges::any_of(segment().damage, &DamagedSpan::may_be_intact)) segment().was_unreadable = true;
  segment().damage = std::move(survey_->spans);
  segment().survey = SurveyState::kDone;
  parts_.findings.on_surveyed(segment(), surveyed_to_);
  end_segment();
  return std::nullopt;
}

void LogRepair::begin_segment(int64_t offset) {
  base_offset_ = parts_.segments.holding(offset).base_offset();
  splice_ = std::make_shared<SegmentSplice>(directory_, parts_.config.index_interval_bytes,
                                            parts_.storage.loop.wall_ms() - parts_.config.producer_id_expiration_ms);
  next_span_ = fetched_bytes_ = 0;
  skips_range_ = improves_ = keeps_damage_ = adds_epochs_ = false;
  markers_.reset();
  holes_.clear();
  phase_ = Phase::kCopy;
}

void LogRepair::begin_gap(OffsetRange gap) {
  begin_segment(gap.begin);
  if (segment_end() > gap.begin) gap.end = std::min(gap.end, segment_end());
  filled_to_ = counted_to_ = gap.end;
  gap_ = gap;
  removed_records_ = std::make_shared<int64_t>();
  phase_ = Phase::kCount;
}

// Finds out whether compaction may have removed a tombstone or a marker that the records of the gap need.
std::optional<LogRepair::Step> LogRepair::count_later_records() {
  if (parts_.config.compact_policy && *removed_records_ == 0 && counted_to_ < parts_.active().base_offset()) {
    const size_t index = parts_.segments.index_of(counted_to_);
    const Segment& later = parts_.segments[index];
    counted_to_ = parts_.segments[index + 1].base_offset();
    const int64_t end = parts_.findings.missing_from(later.base_offset()).value_or(OffsetRange{counted_to_}).begin;
    *removed_records_ = std::clamp(end, later.base_offset(), counted_to_) - later.base_offset();
    job_ = [total = removed_records_, path = later.path(kLogSuffix), size = later.size()](FileSystem& files) {
      return subtract_records(files, path, size, *total);
    };
    return Step::kWork;
  }
  const OffsetRange gap = *gap_;
  const int64_t lowest = is_stand_in() ? 0 : base_offset_ + 1;
  begin_range({.offsets = gap,
               .min_base_offset = gap.begin == parts_.local_start() ? lowest : gap.begin,
               .segment_bytes = static_cast<uint64_t>(parts_.config.segment_bytes),
               // A new segment must not begin inside a gap marker.
               .may_skip = segment().size() == 0 || !is_stand_in(),
               .compacted = parts_.config.compact_policy,
               .dense_after = *removed_records_ == 0});
  phase_ = Phase::kCopy;
  return std::nullopt;
}

void LogRepair::begin_span() {
  const std::vector<DamagedSpan>& spans = segment().damage;
  const DamagedSpan& span = spans[next_span_];
  pieces_.push_back({PieceKind::kIntact, next_span_ == 0 ? 0 : spans[next_span_ - 1].end, span.begin});
  ++next_span_;
  const OffsetRange wanted{std::max(span.first_offset, parts_.local_start()), span.end_offset};
  if (!span.corrected_front.empty()) {
    pieces_.push_back({PieceKind::kIntact, span.begin, span.end, span.corrected_front});
  } else if (wanted.begin < wanted.end) {
    // Apache Kafka's compaction leaves gaps between segments.
    const bool allows_gap = parts_.home != nullptr && parts_.home->inherited;
    begin_range({.offsets = wanted,
                 .min_base_offset = span.first_offset,
                 .lost_bytes = span.end - span.begin,
                 .compacted = parts_.config.compact_policy,
                 .ends_segment = wanted.end == segment_end() && !allows_gap});
  }
  improves_ = improves_ || !copy_;
}

void LogRepair::begin_range(const RangeCopy::Target& target) {
  copy_.emplace(target);
  range_ = target.offsets;
  resume_offset_.reset();
  given_up_to_ = range_.begin;
}

CopyProgress LogRepair::take(Bytes records) {
  const CopyProgress progress = copy_->take(records, parts_.epochs.history());
  if (const std::optional<int64_t> resume = copy_->resume_offset()) {
    resume_offset_ = std::min(*resume, resume_offset_.value_or(INT64_MAX));
  }
  return progress;
}

// Gives up the offsets for which no replica has shown a record, and returns whether the copy continues. A range of a
// compacted segment is checked by its size, so it cannot be copied in parts.
bool LogRepair::give_up_some() {
  // The batches that were fetched for missing segments are installed first.
  if (!accepted_.contains(range_) || (gap_ && copy_->size() > 0)) return false;
  if (parts_.tiering.on_local_loss(range_)) return false;
  const int64_t begin = copy_->next_offset();
  // The copy has started again, because its batches did not fit.
  if (begin < given_up_to_) std::erase_if(holes_, [&](const OffsetRange& hole) { return hole.begin >= begin; });
  int64_t end = std::max(std::exchange(resume_offset_, std::nullopt).value_or(range_.end), begin);
  if (end <= given_up_to_ || (!gap_ && parts_.config.compact_policy)) end = range_.end;
  given_up_to_ = end;
  copy_->give_up(end, parts_.epochs.history());
  if (copy_->next_offset() > begin) holes_.push_back({begin, copy_->next_offset()});
  return true;
}

std::optional<LogRepair::Step> LogRepair::copy() {
  if (copy_) {
    if (std::vector<uint8_t> batches = copy_->release_batches(); !batches.empty()) {
      const uint64_t position = fetched_bytes_ + copy_->size() - batches.size();
      job_ = [target = splice_, space = space_, directory = directory_, position,
              bytes = std::move(batches)](FileSystem& files) {
        const Status admitted = space->admit(files, *directory, bytes.size());
        return admitted ? target->store_fetched(files, position, bytes) : admitted;
      };
      return Step::kWork;
    }
    const bool skips = std::exchange(skips_range_, false);
    if (!skips && !copy_->complete()) return Step::kFetch;
    if (copy_->complete() || !give_up_some()) end_range();
  } else if (!gap_ && next_span_ < segment().damage.size()) {
    begin_span();
  } else if (improves_) {
    phase_ = Phase::kClose;
  } else {
    end_segment();
  }
  return std::nullopt;
}

void LogRepair::end_range() {
  copy_->end_source();
  pieces_.push_back({PieceKind::kFetched, fetched_bytes_, fetched_bytes_ + copy_->size()});
  fetched_bytes_ += copy_->size();
  adds_epochs_ = adds_epochs_ || copy_->adds_epochs();
  improves_ = improves_ || copy_->size() > 0;
  if (gap_) {
    gap_ = {copy_->first_offset(), copy_->next_offset()};
  } else if (!copy_->complete()) {
    const DamagedSpan& span = segment().damage[next_span_ - 1];
    pieces_.push_back({PieceKind::kDamaged, span.begin, span.end});
    keeps_damage_ = true;
  } else if (given_up_to_ > range_.begin) {
    const DamagedSpan& span = segment().damage[next_span_ - 1];
    pieces_.push_back({PieceKind::kSetAside, span.begin, span.end});
  }
  copy_.reset();
}

std::optional<LogRepair::Step> LogRepair::close_segment() {
  if (&segment() == &parts_.active()) {
    if (!parts_.rolling() && parts_.offsets.next() > base_offset_ && parts_.begin_append()) parts_.start_roll();
    return Step::kWait;
  }
  if (const std::vector<DamagedSpan>& spans = segment().damage; !gap_) {
    pieces_.push_back({PieceKind::kIntact, spans.empty() ? 0 : spans.back().end, segment().size()});
  }
  splice_->set_contents(gap_ ? gap_->begin : base_offset_, std::exchange(pieces_, {}));
  phase_ = Phase::kFindMarkers;
  return std::nullopt;
}

std::optional<LogRepair::Step> LogRepair::find_markers() {
  if (holes_.empty() || markers_) {
    if (markers_) splice_->set_markers(std::move(*markers_));
    phase_ = Phase::kSplice;
    return std::nullopt;
  }
  MarkerSearch search{
      .directory = *directory_, .holes = holes_, .segment_base = gap_ ? gap_->begin : base_offset_, .has_bytes = !gap_};
  for (size_t i = 0; i < parts_.segments.size(); ++i) {
    const Segment& each = parts_.segments[i];
    search.segments.push_back({each.base_offset(), parts_.segments.end_of(i, parts_.offsets.written_end().offset),
                               each.written(), each.damage});
  }
  markers_ = std::make_shared<MarkerBatches>();
  job_ = [running = std::move(search), found = markers_](FileSystem& files) -> Status {
    Result<MarkerBatches> markers = running.run(files);
    if (!markers) return std::unexpected(markers.error());
    *found = std::move(*markers);
    return {};
  };
  return Step::kWork;
}

std::optional<LogRepair::Step> LogRepair::splice() {
  const bool ready = prepare_install(parts_, segment_end());
  if (!splice_->done()) {
    job_ = [running = splice_, space = space_, directory = directory_](FileSystem& files) {
      const Status admitted = space->admit(files, *directory, running->remaining_bytes());
      return admitted ? running->step(files, kRepairStepBytes) : admitted;
    };
    return Step::kWork;
  }
  // The installation syncs the directory, and a failed sync is never retried.
  if (const int32_t result = parts_.storage.files->unsynced().failure_of(*directory_); result < 0) {
    parts_.fail({-result});
    return Step::kRestart;
  }
  replays_ = adds_epochs_ || needs_replay();
  if (replays_ && accepted_ == OffsetRange() && lacks_start_snapshot()) {
    end_segment();
    return Step::kNeedsRefill;
  }
  if (replays_ && !may_reload_ && holes_.empty()) {
    end_segment();
    return Step::kPostponed;
  }
  if (ready) install();
  return Step::kWait;
}

// Damage that came after the batches were appended or loaded has not affected the producer state.
bool LogRepair::needs_replay() const {
  const SegmentSplice::Restored& restored = splice_->restored();
  if (!gap_ && !restored.skipped_by_load) return false;
  // Batches that have become readable again were skipped too, but are not among the restored ones.
  if (!gap_ && segment().was_unreadable) return true;
  return restored.needs_replay || std::ranges::any_of(restored.last_offsets, [&](const auto& producer) {
           const std::optional<ProducerEntry> known = parts_.producers.state().find(producer.first);
           return !known || (!known->empty() && known->last().last_offset < producer.second);
         });
}

// A replay would then forget the producers and the open transactions of the remote records (start_snapshots.h).
// A segment that only needs a rewrite lacks no records, so no refill would follow.
bool LogRepair::lacks_start_snapshot() const {
  if ((!gap_ && segment().damage.empty()) || !parts_.has_remote_prefix()) return false;
  const std::vector<int64_t>& snapshots = parts_.producers.snapshots();
  return snapshots.empty() || snapshots.front() > (gap_ ? gap_->begin : base_offset_);
}

void LogRepair::install() {
  using enum SegmentInstall::Replay;
  const OffsetRange restored = gap_.value_or(OffsetRange{base_offset_, segment_end()});
  SegmentInstall plan{.base_offset = restored.begin,
                      .size = splice_->size(),
                      .fills_gap = gap_.has_value(),
                      .sets_bytes_aside = splice_->sets_bytes_aside()};
  if (replays_ || !keeps_damage_) plan.replay = replays_ ? kDue : kNotNeeded;
  if (gap_ && is_stand_in() && restored.begin != base_offset_ && restored.begin <= parts_.local_start()) {
    plan.obsolete = base_offset_;
  }
  // The findings keep readers away until a replay has happened, or until the next survey has found the rest.
  install_segment(parts_, plan,
                  [&found = parts_.findings, restored, old_base = base_offset_, clears = !replays_ && !keeps_damage_,
                   fills_gap = plan.fills_gap] {
                    if (!clears) return;
                    found.on_restored(restored);
                    if (fills_gap) found.on_gap_filled(restored, old_base);
                  });
  if (gap_) filled_to_ = std::min(base_offset_, restored.begin);
  needs_restart_ = needs_restart_ || keeps_damage_;
  base_offset_ = restored.begin;
  phase_ = Phase::kInstall;
}

void LogRepair::abandon_segment(SysError error) {
  if (error.code == EBADMSG) {
    segment().survey = SurveyState::kNone;
    LogReader(parts_).suspect(segment(), base_offset_, error);
  }
  to_rewrite_.erase(base_offset_);
  end_segment();
}

void LogRepair::end_segment() {
  if (splice_) {
    auto clean_up = [unused = std::move(splice_)](FileSystem& files) {
      unused->remove_files(files);
      return Status();
    };
    jobs_.run(*directory_, nullptr, std::move(clean_up), nullptr);
  }
  survey_.reset();
  copy_.reset();
  gap_.reset();
  pieces_.clear();
  phase_ = Phase::kChoose;
}

}  // namespace pelton::storage
