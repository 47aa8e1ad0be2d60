#include "storage/log/recovery/log_inspection.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "reactor/base/log.h"
#include "storage/format/placeholders.h"
#include "storage/format/resume_point.h"
#include "storage/log/files/log_events.h"
#include "storage/log/replay/segment_scan.h"
#include "storage/segment/batch_scanner.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {
namespace {

// Where the valid batches of a segment end.
struct ValidPrefix {
  uint64_t position = 0;
  int64_t next_offset = 0;
  std::string unknown_format;  // Describes the intact batch at `position`. Empty if there is damage or nothing.
};

// Describes the batch at `at` if it is intact and its magic is not 2.
Result<std::string> other_magic(FileSystem& files, Segment& segment, const ValidPrefix& at) {
  if (segment.size() - at.position < proto::kBatchMagicEnd) return std::string();
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  FileWindow bytes(files, *fd, segment.size(), /*read_ahead=*/0);
  std::string format = other_format(bytes, at.position, at.next_offset);
  if (!bytes.status()) return std::unexpected(bytes.status().error());
  return format;
}

// Follows the valid batches from `from` on, until one reaches the position `pause_at`.
Result<ValidPrefix> follow_batches(FileSystem& files, Segment& segment, const ValidPrefix& from, int64_t expected_end,
                                   uint64_t pause_at = UINT64_MAX) {
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  FileWindow bytes(files, *fd, segment.size());
  BatchScan scan = scan_batches(
      bytes, {.base_offset = segment.base_offset(), .expected_end = expected_end},
      {.from = ScanCursor{from.position, from.next_offset}, .pause_at = pause_at, .only_valid_prefix = true});
  if (!bytes.status()) return std::unexpected(bytes.status().error());
  return ValidPrefix{scan.position, scan.next_offset, std::move(scan.foreign)};
}

// The place at which an earlier load of a segment was refused. If the file is unchanged and still invalid there, a
// repeated load does not read the batches before that place again.
struct RefusedPlace {
  uint64_t size = 0;
  int64_t modified_ms = 0;
  ValidPrefix prefix;
};
constexpr size_t kMaxRefusedPlaces = 4096;

// Any worker thread may repeat a load, so all threads share the places. The key is the segment's path.
class RefusedPlaces {
 public:
  static RefusedPlaces& of_process() {
    static RefusedPlaces places;
    return places;
  }

  std::optional<RefusedPlace> take(const std::string& path) {
    std::lock_guard guard(mutex_);
    auto found = places_.extract(path);
    return found ? std::optional(std::move(found.mapped())) : std::nullopt;
  }

  void put(const std::string& path, RefusedPlace place) {
    std::lock_guard guard(mutex_);
    if (places_.size() >= kMaxRefusedPlaces) places_.clear();
    places_[path] = std::move(place);
  }

 private:
  std::mutex mutex_;
  std::unordered_map<std::string, RefusedPlace> places_;
};

class Inspector {
 public:
  Inspector(Log::Parts& log, const Expected& expected, std::optional<int64_t> check_from)
      : log_(log), expected_(expected), files_(expected.evidence->files), check_from_(check_from) {}

  Result<Inspection> run(const std::optional<Loss>& reported) {
    if (after_truncation()) {
      const size_t first = log_.segments.index_of(expected_.recovery_point);
      found_ = {.recover_from = first, .resumes = has_point_in(first), .next_offset = log_.active().base_offset()};
      const Result<bool> intact = tolerates_damage() ? is_intact(first) : true;
      if (!intact) return std::unexpected(intact.error());
      if (const auto prefix = *intact ? ValidPrefix() : survey(first); !prefix) return std::unexpected(prefix.error());
      found_.resumes = found_.resumes && *intact;
      return std::move(found_);
    }
    Status done = check_from_ ? check_from(log_.segments.index_of(*check_from_)) : check_as_needed();
    if (done && !expected_.evidence->is_metadata_log && !is_refused()) done = find_gaps();
    if (!done) return std::unexpected(done.error());
    if (stop_ == Remedy::kRefuse || (stop_ && check_from_)) {
      LogHole& last = found_.holes[stop_at_];
      const bool repeats = reported && reported->covers({last.first_offset, last.first_offset + 1});
      last.log_end = repeats ? reported->end_offset : end_of_files(last);
    }
    // A survey reads the whole segment, and may have found damage before the point.
    if (found_.resumes) {
      const bool cuts_point = stop_ && found_.next_offset < expected_.resume->offset;
      found_.resumes = !cuts_point && log_.segments[*found_.recover_from].damage.empty();
    }
    return std::move(found_);
  }

 private:
  bool after_truncation() const { return expected_.evidence->claims.after_truncation; }
  // With `check_from_`, the operator may have accepted the loss.
  bool is_refused() const { return stop_ == Remedy::kRefuse && !check_from_; }
  Remedy judge(const LogHole& hole) const { return judge_hole(expected_, hole, role_of(log_.config), std::nullopt); }

  // Returns whether the hole ends the log.
  bool add(LogHole hole) {
    const Remedy remedy = judge(hole);
    found_.holes.push_back(std::move(hole));
    if (!ends_log(remedy)) return false;
    stop_ = remedy;
    stop_at_ = found_.holes.size() - 1;
    return true;
  }

  void add_bytes(size_t index, const ValidPrefix& at, bool may_be_torn) {
    add({.kind = at.unknown_format.empty() ? LogHole::Kind::kBytes : LogHole::Kind::kForeignFormat,
         .segment = index,
         .position = at.position,
         .first_offset = at.next_offset,
         .may_be_torn = may_be_torn,
         .format = at.unknown_format});
    Segment& segment = log_.segments[index];
    if (stop_ != Remedy::kRefuse || at.position == 0) return;
    if (const Result<int64_t> modified = segment.modified_ms()) {
      RefusedPlaces::of_process().put(segment.path(kLogSuffix),
                                      {segment.size(), *modified, {at.position, at.next_offset, {}}});
    }
  }

  Status check_as_needed() {
    if (Status checked = check_formats(); !checked || stop_) return checked;
    // The leader epochs of a log with records are rebuilt from its batches.
    bool clean =
        expected_.clean && (expected_.evidence->epochs || (log_.segments.size() == 1 && log_.active().size() == 0));
    bool damaged_end = false;
    if (clean) {
      Result<std::optional<int64_t>> next = indexed_end(log_.active());
      if (!next) return std::unexpected(next.error());
      clean = *next && **next >= expected_.durable_end && !has_raised_end(**next);
      damaged_end = !*next;
      found_.next_offset = next->value_or(0);
    }
    size_t first = clean ? log_.segments.size() : log_.segments.index_of(expected_.recovery_point);
    if (Status checked = check_indexes_before(first); !checked || stop_ || clean) return checked;
    found_.resumes = has_point_in(first);
    if (Status checked = check_from(first); !checked) return checked;
    if (damaged_end && !stop_) {
      log_warn("Rebuilding the indexes of {}, which do not lead to its end", log_.active().path(kLogSuffix));
    }
    return {};
  }

  // No CRC covers the base offset of the last batch. An end beyond the durable offset alone proves no damage, because
  // the checkpoint may be stale, and a recovery could then cut records that a clean shutdown has stored.
  bool has_raised_end(int64_t end) {
    Segment& segment = log_.active();
    const int64_t durable = expected_.durable_end;
    if (end == durable || durable <= segment.base_offset()) return false;
    const Result<ValidPrefix> valid = follow_batches(log_.files, segment, {0, segment.base_offset(), {}}, durable);
    return valid && valid->next_offset < durable;
  }

  // Another replica can replace what is damaged.
  bool tolerates_damage() const { return log_.config.replicated && !check_from_; }

  Result<bool> looks_intact(size_t index, uint64_t size = UINT64_MAX) {
    Segment& segment = log_.segments[index];
    return headers_look_intact(log_.files, segment, std::min(size, segment.size()),
                               log_.segments.end_of(index, INT64_MAX), log_.epochs.history(),
                               resumes_in(segment) ? expected_.resume->position : 0);
  }

  // The producer state is rebuilt from these batches, and only the CRC reveals a wrong producer or transaction marker.
  Result<bool> is_intact(size_t index) {
    Segment& segment = log_.segments[index];
    const Result<ValidPrefix> valid = valid_prefix(segment, segment.base_offset());
    if (!valid && valid.error().code != EIO) return std::unexpected(valid.error());
    return valid && valid->position == segment.size() ? looks_intact(index) : false;
  }

  bool has_point_in(size_t index) const {
    return expected_.resume != nullptr && expected_.resume->segment_base == log_.segments[index].base_offset();
  }

  bool resumes_in(const Segment& segment) const {
    return found_.resumes && segment.base_offset() == expected_.resume->segment_base;
  }

  Result<std::optional<int64_t>> indexed_end(Segment& segment) const {
    Result<std::optional<int64_t>> next = segment.next_offset();
    if (!next && tolerates_damage() && (next.error().code == EIO || next.error().code == EBADMSG)) return std::nullopt;
    return next;
  }

  // Records the damaged spans that the log can keep until their repair. The result ends before the first other one.
  // ENODATA means that unreadable bytes hide the end of the log.
  Result<ValidPrefix> survey(size_t index) {
    Segment& segment = log_.segments[index];
    const int64_t durable = expected_.durable_end;
    const int64_t end = log_.segments.end_of(index, INT64_MAX);
    DamageSurvey found = survey_of(log_, expected_, index, !expected_.clean && !after_truncation());
    if (Status surveyed = found.step(log_.files); !surveyed) return std::unexpected(surveyed.error());
    segment.damage.clear();
    ValidPrefix prefix{segment.size(), found.cursor->next_offset, {}};
    for (const DamagedSpan& span : found.spans) {
      const bool is_last = span.end == segment.size();
      if (is_last && !found.foreign.empty()) return ValidPrefix{span.begin, span.first_offset, found.foreign};
      const Remedy remedy =
          judge({.first_offset = span.first_offset,
                 .end_offset = span.end_offset,
                 .bounded = !is_last || end <= durable || span.has_headers || (expected_.clean && !span.cut_short),
                 .correctable = !span.corrected_front.empty(),
                 .unreadable = span.may_be_intact});
      if (remedy == Remedy::kRetry) return sys_error(ENODATA);
      if (remedy != Remedy::kHeal) return ValidPrefix{span.begin, span.first_offset, {}};
      segment.damage.push_back(span);
      prefix.next_offset = std::max(prefix.next_offset, span.end_offset);
    }
    return prefix;
  }

  Result<ValidPrefix> look_past_damage(size_t index, Result<ValidPrefix> prefix) {
    if (!prefix) return prefix.error().code == EIO ? survey(index) : prefix;
    if (prefix->next_offset < expected_.durable_end && prefix->position < log_.segments[index].size()) {
      return survey(index);
    }
    // A wrong epoch in a valid batch would corrupt the history that recovery builds.
    const Result<bool> intact = looks_intact(index, prefix->position);
    if (!intact) return std::unexpected(intact.error());
    return *intact ? prefix : survey(index);
  }

  Status check_formats() {
    for (const auto& segment : log_.segments) {
      ValidPrefix front{0, segment->base_offset(), {}};
      Result<std::string> format = other_magic(log_.files, *segment, front);
      if (tolerates_damage() && (format ? !format->empty() : format.error().code == EIO)) {
        const Result<ValidPrefix> valid = survey(log_.segments.index_of(segment->base_offset()));
        if (!valid) return std::unexpected(valid.error());
        format = valid->position == 0 ? valid->unknown_format : std::string();
      }
      if (!format) return std::unexpected(format.error());
      if (format->empty()) continue;
      front.unknown_format = std::move(*format);
      add_bytes(log_.segments.index_of(segment->base_offset()), front, /*may_be_torn=*/false);
      break;
    }
    return {};
  }

  // These segments were on stable storage as a whole.
  Status check_indexes_before(size_t end) {
    for (size_t i = 0; i < end && !stop_; ++i) {
      Segment& segment = log_.segments[i];
      bool missing = !files_.segments[i].has_offset_index || !files_.segments[i].has_time_index;
      const bool trusted = expected_.clean || expected_.resume != nullptr;
      if (segment.size() == 0 || (!missing && (trusted || indexes_sound(log_.files, segment)))) continue;
      if (Status checked = check_segment(i, segment.base_offset(), /*may_be_torn=*/false); !checked) return checked;
      found_.reindex.push_back(i);
    }
    return {};
  }

  Status check_from(size_t first) {
    found_.recover_from = first;
    int64_t& next = found_.next_offset;
    next = log_.segments[first].base_offset();
    for (size_t i = first; i < log_.segments.size() && !stop_; ++i) {
      const int64_t base = log_.segments[i].base_offset();
      if (base > next) {
        const LogHole gap{.kind = LogHole::Kind::kGap,
                          .segment = i - 1,
                          .position = log_.segments[i - 1].size(),
                          .first_offset = next,
                          .end_offset = base,
                          .may_be_torn = true};
        // find_gaps() adds the others, because it also sees the gap markers.
        if ((ends_log(judge(gap)) || expected_.evidence->is_metadata_log) && add(gap)) break;
      }
      if (Status checked = check_segment(i, std::max(next, base), /*may_be_torn=*/true); !checked) return checked;
      next = ends_[i];
    }
    if (!stop_) add({LogHole::Kind::kShortEnd, log_.segments.size() - 1, log_.active().size(), next});
    return {};
  }

  // Sets ends_[index], and adds the hole at which the valid batches end.
  Status check_segment(size_t index, int64_t first_offset, bool may_be_torn) {
    Segment& segment = log_.segments[index];
    log_segment_recovery(log_, index, resumes_in(segment) ? expected_.resume->position : 0);
    Result<ValidPrefix> prefix = valid_prefix(segment, first_offset);
    if (tolerates_damage()) prefix = look_past_damage(index, std::move(prefix));
    if (!prefix) return std::unexpected(prefix.error());
    ends_[index] = prefix->next_offset;
    if (prefix->position == segment.size()) return {};
    Result<FileFd> fd = segment.file();
    if (!fd) return std::unexpected(fd.error());
    FileWindow bytes(log_.files, *fd, segment.size());
    if (log_.segments.end_of(index, -1) == prefix->next_offset && is_padding(bytes, prefix->position)) {
      add({LogHole::Kind::kPadding, index, prefix->position, prefix->next_offset});
    } else if (bytes.status()) {
      add_bytes(index, *prefix, may_be_torn);
    }
    return bytes.status();
  }

  Result<ValidPrefix> valid_prefix(Segment& segment, int64_t first_offset) {
    const int64_t end = log_.segments.end_of(log_.segments.index_of(segment.base_offset()), expected_.durable_end);
    if (resumes_in(segment)) {
      return follow_batches(log_.files, segment, {expected_.resume->position, expected_.resume->offset, {}}, end);
    }
    if (std::optional<RefusedPlace> known = RefusedPlaces::of_process().take(segment.path(kLogSuffix))) {
      const RefusedPlace& place = *known;
      // The result may only repeat a refusal. A cut always rests on a full check.
      bool repeats = !check_from_ && place.prefix.next_offset < expected_.durable_end && place.size == segment.size() &&
                     segment.modified_ms().value_or(-1) == place.modified_ms;
      if (repeats) {
        Result<ValidPrefix> again = follow_batches(log_.files, segment, place.prefix, end, place.prefix.position + 1);
        if (!again || again->position == place.prefix.position) return again;
      }
    }
    return follow_batches(log_.files, segment, {0, first_offset, {}}, end);
  }

  Status find_gaps() {
    int64_t end = expected_.local_start;
    const size_t last = stop_ ? found_.holes[stop_at_].segment : log_.segments.size() - 1;
    const auto add_gap = [&](int64_t next_base) {
      const bool covers_marker = !found_.gap_markers.empty() && found_.gap_markers.back().end > end;
      if (end >= next_base) return;
      add({.kind = LogHole::Kind::kGap, .first_offset = end, .end_offset = next_base, .covers_marker = covers_marker});
    };
    for (size_t i = 0; i <= last && !is_refused(); ++i) {
      if (i < last && log_.segments[i + 1].base_offset() <= expected_.log_start) {
        end = log_.segments[i + 1].base_offset();
        continue;
      }
      Result<bool> is_marker = note_gap_marker(log_.segments[i]);
      if (!is_marker) return std::unexpected(is_marker.error());
      if (*is_marker) {
        if (i == last) add_gap(found_.next_offset);
        continue;
      }
      add_gap(log_.segments[i].base_offset());
      if (i == last) break;
      if (Status found = find_end(i); !found) return found;
      end = ends_[i];
    }
    return {};
  }

  // Returns whether the segment holds only a gap marker.
  Result<bool> note_gap_marker(Segment& segment) {
    if (!log_.config.replicated || segment.size() != proto::kBatchHeaderSize || !segment.damage.empty()) return false;
    Result<FileFd> fd = segment.file();
    if (!fd) return std::unexpected(fd.error());
    HeaderReader headers(log_.files, *fd, 0, segment.size());
    const ReadStep step = headers.next();
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (step != ReadStep::kBatch || !is_gap_marker(headers.header())) return false;
    found_.gap_markers.push_back({segment.base_offset(), headers.header().next_offset()});
    return true;
  }

  // Sets ends_[index]. The offset index leads there, unless it is wrong or the file has been shortened.
  Status find_end(size_t index) {
    if (ends_.contains(index)) return {};
    Segment& segment = log_.segments[index];
    Result<std::optional<int64_t>> next = indexed_end(segment);
    if (!next && next.error().code != EBADMSG && next.error().code != EIO) return std::unexpected(next.error());
    // A wrong base offset in the last batch looks like a gap. Apache Kafka's compaction leaves too many to check.
    const bool expects_gaps = log_.config.compact_policy && (expected_.evidence->inherited || !log_.config.replicated);
    if (next && *next &&
        (**next == log_.segments[index + 1].base_offset() || expects_gaps || looks_intact(index).value_or(false))) {
      ends_[index] = **next;
      return {};
    }
    // Damage in an old segment leaves a single node's partition online. Readers and the verifier report it.
    if (!log_.config.replicated) {
      const Result<ValidPrefix> valid = valid_prefix(segment, segment.base_offset());
      const bool is_whole = valid && valid->position == segment.size();
      ends_[index] = is_whole ? valid->next_offset : log_.segments[index + 1].base_offset();
      if (is_whole) found_.reindex.push_back(index);
      return {};
    }
    found_.reindex.push_back(index);
    return check_segment(index, segment.base_offset(), /*may_be_torn=*/false);
  }

  // Returns the offset after the last batch of the log's files, including the batches that follow the hole.
  int64_t end_of_files(const LogHole& hole) {
    if (hole.kind == LogHole::Kind::kShortEnd) return hole.first_offset;
    Segment& last = log_.active();
    const int64_t indexed = last.next_offset().value_or(std::nullopt).value_or(-1);
    if (indexed > hole.first_offset) return indexed;
    ScanCursor from{0, last.base_offset()};
    if (hole.segment + 1 == log_.segments.size()) from = {hole.position, hole.first_offset};
    const Result<FileFd> fd = last.file();
    if (!fd) return from.next_offset;
    // After a read error, the batches before it give the end.
    FileWindow bytes(log_.files, *fd, last.size());
    return scan_batches(bytes, {.base_offset = last.base_offset()}, {.from = from}).next_offset;
  }

  Log::Parts& log_;
  const Expected& expected_;
  const PartitionFiles& files_;
  const std::optional<int64_t> check_from_;
  std::map<size_t, int64_t> ends_;  // Maps a segment to the offset after its last valid batch.
  Inspection found_;
  std::optional<Remedy> stop_;  // The hole at `stop_at_` ends the log in this way, unless the operator accepts a loss.
  size_t stop_at_ = 0;
};

}  // namespace

DamageSurvey survey_of(Log::Parts& log, const Expected& expected, size_t index, bool epochs_may_lag) {
  Segment& segment = log.segments[index];
  const int64_t end = log.segments.end_of(index, INT64_MAX);
  DamageSurvey survey{.path = segment.path(kLogSuffix),
                      .size = segment.size(),
                      .limits = {segment.base_offset(), end, log.segments.end_of(index, expected.durable_end)},
                      .epochs = log.epochs.history(),
                      .epochs_may_lag = epochs_may_lag};
  if (index > 0) survey.epoch_before = stored_epoch_of(log.files, log.segments[index - 1], segment.base_offset() - 1);
  if (expected.evidence->files.replays.empty()) {
    survey.epoch_after = end == INT64_MAX ? -1 : stored_epoch_of(log.files, log.segments[index + 1], end);
  }
  return survey;
}

Result<Inspection> inspect_log(Log::Parts& log, const Expected& expected, std::optional<int64_t> check_from,
                               const std::optional<Loss>& reported) {
  return Inspector(log, expected, check_from).run(reported);
}

}  // namespace pelton::storage
