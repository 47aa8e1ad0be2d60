#include "storage/log/recovery/log_inspection.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "reactor/base/log.h"
#include "storage/format/own_files.h"
#include "storage/format/placeholders.h"
#include "storage/format/resume_point.h"
#include "storage/log/files/log_events.h"
#include "storage/log/replay/segment_scan.h"
#include "storage/segment/batch_scanner.h"
#include "storage/segment/damage_survey.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kInspectedBytes = size_t{256} << 10;

// Where the valid batches of a segment end.
struct ValidPrefix {
  uint64_t position = 0;
  int64_t next_offset = 0;
  std::string unknown_format;  // Describes the intact batch at `position`. Empty if there is damage or nothing.
};

// Calls visit(Bytes) for consecutive pieces of a file until it returns false. Returns whether it never did.
template <class Visit>
Result<bool> all_pieces(FileSystem& files, FileFd file, uint64_t position, uint64_t end, Visit visit) {
  std::vector<uint8_t> buffer(std::min<uint64_t>(end - position, kInspectedBytes));
  while (position < end) {
    MutableBytes piece = MutableBytes(buffer).first(std::min<uint64_t>(end - position, buffer.size()));
    Result<size_t> got = files.pread(file, piece, position);
    if (!got) return std::unexpected(got.error());
    if (*got < piece.size() || !visit(Bytes(piece))) return false;
    position += piece.size();
  }
  return true;
}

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
  Inspector(Log::Parts& log, PartitionFiles& files, const InspectionRequest& request)
      : log_(log), files_(files), request_(request), load_(request.load), deleted_(files.deleted) {}

  Result<Inspection> run() {
    if (load_.after_truncation) {
      const size_t first = log_.segments.index_of(load_.recovery_point);
      found_ = {.recover_from = first, .resumes = has_point_in(first), .next_offset = log_.active().base_offset()};
      const Result<bool> intact = tolerates_damage() ? is_intact(first) : true;
      if (!intact) return std::unexpected(intact.error());
      if (const auto prefix = *intact ? ValidPrefix() : survey(first); !prefix) return std::unexpected(prefix.error());
      found_.resumes = found_.resumes && *intact;
      return std::move(found_);
    }
    Status done = request_.accept_loss ? check_from(log_.segments.index_of(request_.check_from)) : check_as_needed();
    if (done && log_.config.replicated && !found_.refusal) done = find_gaps();
    if (!done) return std::unexpected(done.error());
    // A survey reads the whole segment, and may have found damage before the point.
    if (found_.resumes) {
      const bool cuts_point = found_.cut && found_.next_offset < request_.resume->offset;
      found_.resumes = !cuts_point && log_.segments[*found_.recover_from].damage.empty();
    }
    return std::move(found_);
  }

 private:
  Status check_as_needed() {
    if (Status checked = check_formats(); !checked || found_.refusal) return checked;
    bool clean = load_.clean && !request_.epochs_missing;
    if (clean) {
      Result<std::optional<int64_t>> next = indexed_end(log_.active());
      if (!next) return std::unexpected(next.error());
      clean = *next && **next >= load_.durable_offset && !has_raised_end(**next);
      if (!*next) damaged_end_ = true;
      found_.next_offset = next->value_or(0);
    }
    size_t first = clean ? log_.segments.size() : log_.segments.index_of(load_.recovery_point);
    if (Status checked = check_indexes_before(first); !checked || found_.refusal || clean) return checked;
    found_.resumes = has_point_in(first);
    if (Status checked = check_from(first); !checked) return checked;
    if (damaged_end_ && !found_.refusal && !found_.cut) {
      log_warn("Rebuilding the indexes of {}, which do not lead to its end", log_.active().path(kLogSuffix));
    }
    return {};
  }

  // No CRC covers the base offset of the last batch. An end beyond the durable offset alone proves no damage, because
  // the checkpoint may be stale, and a recovery could then cut records that a clean shutdown has stored.
  bool has_raised_end(int64_t end) {
    Segment& segment = log_.active();
    const int64_t durable = load_.durable_offset;
    if (end == durable || durable <= segment.base_offset()) return false;
    const Result<ValidPrefix> valid = follow_batches(log_.files, segment, {0, segment.base_offset(), {}}, durable);
    return valid && valid->next_offset < durable;
  }

  // Another replica can replace what is damaged.
  bool tolerates_damage() const { return log_.config.replicated && !request_.accept_loss; }

  Result<bool> looks_intact(size_t index, uint64_t size = UINT64_MAX) {
    Segment& segment = log_.segments[index];
    return headers_look_intact(log_.files, segment, std::min(size, segment.size()),
                               log_.segments.end_of(index, INT64_MAX), log_.epochs.history(),
                               resumes_in(segment) ? request_.resume->position : 0);
  }

  // The producer state is rebuilt from these batches, and only the CRC reveals a wrong producer or transaction marker.
  Result<bool> is_intact(size_t index) {
    Segment& segment = log_.segments[index];
    const Result<ValidPrefix> valid = valid_prefix(segment, segment.base_offset());
    if (!valid && valid.error().code != EIO) return std::unexpected(valid.error());
    return valid && valid->position == segment.size() ? looks_intact(index) : false;
  }

  bool has_point_in(size_t index) const {
    return request_.resume != nullptr && request_.resume->segment_base == log_.segments[index].base_offset();
  }

  bool resumes_in(const Segment& segment) const {
    return found_.resumes && segment.base_offset() == request_.resume->segment_base;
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
    const int64_t durable = load_.after_truncation ? log_.active().base_offset() : load_.durable_offset;
    const int64_t end = log_.segments.end_of(index, INT64_MAX);
    DamageSurvey found{.path = segment.path(kLogSuffix),
                       .size = segment.size(),
                       .limits = {segment.base_offset(), end, log_.segments.end_of(index, durable)},
                       .epochs = log_.epochs.history(),
                       .epochs_may_lag = !load_.clean && !load_.after_truncation};
    if (index > 0) {
      found.epoch_before = stored_epoch_of(log_.files, log_.segments[index - 1], segment.base_offset() - 1);
    }
    if (files_.replays.empty()) {
      found.epoch_after = end == INT64_MAX ? -1 : stored_epoch_of(log_.files, log_.segments[index + 1], end);
    }
    if (Status surveyed = found.step(log_.files); !surveyed) return std::unexpected(surveyed.error());
    segment.damage.clear();
    ValidPrefix prefix{segment.size(), found.cursor->next_offset, {}};
    for (const DamagedSpan& span : found.spans) {
      const bool is_last = span.end == segment.size();
      if (is_last && !found.foreign.empty()) return ValidPrefix{span.begin, span.first_offset, found.foreign};
      // Elections and followers rely on the end of the log and its epoch, so a lost tail must not pass for damage.
      const bool has_end = !is_last || end <= durable || span.has_headers || (load_.clean && !span.cut_short);
      const bool was_durable = span.first_offset < std::min(span.end_offset, durable) && span.end_offset <= durable;
      if (span.corrected_front.empty() && !(was_durable && has_end)) {
        if (span.may_be_intact) return sys_error(ENODATA);
        return ValidPrefix{span.begin, span.first_offset, {}};
      }
      segment.damage.push_back(span);
      prefix.next_offset = std::max(prefix.next_offset, span.end_offset);
    }
    return prefix;
  }

  Result<ValidPrefix> look_past_damage(size_t index, Result<ValidPrefix> prefix) {
    if (!prefix) return prefix.error().code == EIO ? survey(index) : prefix;
    if (prefix->next_offset < load_.durable_offset && prefix->position < log_.segments[index].size()) {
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
      refuse(*segment, front);
      break;
    }
    return {};
  }

  // These segments were on stable storage as a whole.
  Status check_indexes_before(size_t end) {
    for (size_t i = 0; i < end && i < files_.segments.size() && !found_.refusal; ++i) {
      Segment& segment = log_.segments[i];
      bool missing = !files_.segments[i].has_offset_index || !files_.segments[i].has_time_index;
      const bool trusted = load_.clean || request_.resume != nullptr;
      if (segment.size() == 0 || (!missing && (trusted || indexes_sound(log_.files, segment)))) continue;
      Result<bool> whole = check_segment(i, segment.base_offset());
      if (!whole) return std::unexpected(whole.error());
      if (!*whole) refuse(segment, prefix_);
      found_.reindex.push_back(i);
    }
    return {};
  }

  Status check_from(size_t first) {
    found_.recover_from = first;
    int64_t& next = found_.next_offset;
    next = log_.segments[first].base_offset();
    for (size_t i = first; i < log_.segments.size() && !found_.cut; ++i) {
      Segment& segment = log_.segments[i];
      if (i > first && lost_before(i, next)) {
        found_.cut = LogCut{i - 1, prefix_.position};
        break;
      }
      Result<bool> whole = check_segment(i, std::max(next, segment.base_offset()));
      if (!whole) return std::unexpected(whole.error());
      next = prefix_.next_offset;
      if (*whole) continue;
      found_.cut = LogCut{i, prefix_.position};
      if (next < load_.durable_offset || !prefix_.unknown_format.empty()) refuse(segment, prefix_);
    }
    // Records before the log start offset may be gone, because they were deleted.
    if (!found_.refusal && std::max(next, load_.log_start_offset) < load_.durable_offset) {
      found_.refused_offset = next;
      found_.refusal =
          fmt::format("{}: the log ends at offset {}, although everything before offset {} was on stable storage",
                      *log_.directory, next, load_.durable_offset);
    }
    return {};
  }

  // Sets prefix_, and returns whether the segment holds nothing but valid batches and padding.
  Result<bool> check_segment(size_t index, int64_t first_offset) {
    Segment& segment = log_.segments[index];
    log_segment_recovery(log_, index, resumes_in(segment) ? request_.resume->position : 0);
    Result<ValidPrefix> prefix = valid_prefix(segment, first_offset);
    if (tolerates_damage()) prefix = look_past_damage(index, std::move(prefix));
    if (!prefix) return std::unexpected(prefix.error());
    prefix_ = std::move(*prefix);
    ends_[index] = prefix_.next_offset;
    if (prefix_.position == segment.size()) return true;
    // With log.preallocate, Apache Kafka trims a segment when it rolls, and a crash can undo that. No record is missing
    // if the next segment continues at the next offset.
    bool continued = index + 1 < log_.segments.size() && log_.segments[index + 1].base_offset() == prefix_.next_offset;
    if (!continued) return false;
    Result<FileFd> fd = segment.file();
    if (!fd) return std::unexpected(fd.error());
    Result<bool> zeros = all_pieces(log_.files, *fd, prefix_.position, segment.size(), [](Bytes piece) {
      return std::ranges::all_of(piece, [](uint8_t byte) { return byte == 0; });
    });
    if (zeros && *zeros) found_.padded.emplace_back(index, prefix_.position);
    return zeros;
  }

  Result<ValidPrefix> valid_prefix(Segment& segment, int64_t first_offset) {
    const int64_t end = log_.segments.end_of(log_.segments.index_of(segment.base_offset()), load_.durable_offset);
    if (resumes_in(segment)) {
      return follow_batches(log_.files, segment, {request_.resume->position, request_.resume->offset, {}}, end);
    }
    if (std::optional<RefusedPlace> known = RefusedPlaces::of_process().take(segment.path(kLogSuffix))) {
      const RefusedPlace& place = *known;
      // The result may only repeat a refusal. A cut always rests on a full check.
      bool repeats = !request_.accept_loss && place.prefix.next_offset < load_.durable_offset &&
                     place.size == segment.size() && segment.modified_ms().value_or(-1) == place.modified_ms;
      if (repeats) {
        Result<ValidPrefix> again = follow_batches(log_.files, segment, place.prefix, end, place.prefix.position + 1);
        if (!again || again->position == place.prefix.position) return again;
      }
    }
    return follow_batches(log_.files, segment, {0, first_offset, {}}, end);
  }

  // Whether records are missing before this segment. Compaction leaves gaps too, and so does deletion when a power loss
  // undoes only the first of its renames. Gaps before the log start offset or the recovery point do not matter.
  bool lost_before(size_t index, int64_t next) {
    const Segment& segment = log_.segments[index];
    // No crash removes durable data, so find_gaps() judges such a gap in a replicated log.
    if (log_.config.replicated && segment.base_offset() <= load_.durable_offset) return false;
    // A partial repair can put further segments into a known gap.
    const bool is_known = !files_.known_gaps.empty() && segment.base_offset() <= files_.known_gaps.back();
    if (log_.config.replicated && is_known) return false;
    // A replica would never fetch the records of a hole again, and only durable data is compacted.
    bool compacted = log_.config.compact_policy && (!log_.config.replicated || next < load_.durable_offset);
    if (compacted || index <= log_.segments.index_of(load_.recovery_point)) return false;
    if (segment.base_offset() - next > kMaxGapInSegment) return false;
    if (segment.base_offset() <= std::max(next, load_.log_start_offset)) return false;
    size_t deleted =
        std::erase_if(files_.deleted, [&](int64_t base) { return base >= next && base < segment.base_offset(); });
    return deleted == 0 && !log_.files.exists(segment.path(kAcceptedGapSuffix));
  }

  Status find_gaps() {
    // Retention raises the start of the first leader epoch at once, but the checkpointed log start only later.
    const auto& epochs = log_.epochs.history().entries();
    int64_t end = log_.segments[0].base_offset();
    if (!epochs.empty()) end = std::min(end, std::max(epochs.front().start_offset, request_.remote_end));
    if (request_.start_unconfirmed) end = std::min(end, std::max(load_.log_start_offset, request_.remote_end));
    size_t last = found_.cut ? found_.cut->segment : log_.segments.size() - 1;
    for (size_t i = 0; i <= last; ++i) {
      if (i < last && log_.segments[i + 1].base_offset() <= load_.log_start_offset) {
        end = log_.segments[i + 1].base_offset();
        continue;
      }
      Result<bool> is_marker = note_gap_marker(log_.segments[i]);
      if (!is_marker) return std::unexpected(is_marker.error());
      if (*is_marker) {
        if (i == last) note_gap(end, found_.next_offset);
        continue;
      }
      note_gap(end, log_.segments[i].base_offset());
      if (i == last) break;
      if (Status found = find_end(i); !found || found_.refusal) return found;
      end = ends_[i];
    }
    return {};
  }

  // Returns whether the segment holds only a gap marker.
  Result<bool> note_gap_marker(Segment& segment) {
    if (segment.size() != proto::kBatchHeaderSize || !segment.damage.empty()) return false;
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
    if (!next && next.error().code != EBADMSG) return std::unexpected(next.error());
    // A wrong base offset in the last batch looks like a gap. Apache Kafka's compaction leaves too many to check.
    const bool expects_gaps = log_.config.compact_policy && log_.home != nullptr && log_.home->inherited;
    if (next && *next &&
        (**next == log_.segments[index + 1].base_offset() || expects_gaps || looks_intact(index).value_or(false))) {
      ends_[index] = **next;
      return {};
    }
    Result<bool> whole = check_segment(index, segment.base_offset());
    if (!whole) return std::unexpected(whole.error());
    if (!*whole) refuse(segment, prefix_);
    found_.reindex.push_back(index);
    return {};
  }

  // Pelton's compaction and replication leave their gaps inside segments, unless the offsets would not fit.
  void note_gap(int64_t end_before, int64_t next_base) {
    OffsetRange gap{std::max(end_before, load_.log_start_offset), next_base};
    if (gap.begin >= gap.end || log_.files.exists(log_.path(segment_file_name(next_base, kAcceptedGapSuffix)))) return;
    const bool has_marker = !found_.gap_markers.empty() && found_.gap_markers.back().end > gap.begin;
    if ((log_.config.compact_policy || gap.end <= load_.clean_end) && !has_marker) {
      bool left_index = log_.files.exists(log_.path(segment_file_name(end_before, kOffsetIndexSuffix)));
      bool was_emptied = log_.files.exists(log_.path(segment_file_name(end_before, kLogSuffix)));
      bool inherited = log_.home != nullptr && log_.home->inherited && (!left_index || was_emptied);
      if (inherited && !log_.config.compact_policy) found_.after_compacted_gaps.push_back(next_base);
      if (inherited || gap.end - gap.begin > kMaxGapInSegment) return;
    }
    auto is_inside = [&](int64_t base) { return base >= end_before && base < gap.end; };
    if (log_.config.delete_policy && std::ranges::any_of(deleted_, is_inside)) {
      std::erase_if(files_.deleted, is_inside);
      return;
    }
    found_.gaps.push_back(gap);
  }

  void refuse(Segment& segment, const ValidPrefix& at) {
    std::string path = segment.path(kLogSuffix);
    found_.refused_offset = at.next_offset;
    if (at.unknown_format.empty()) {
      found_.refusal = fmt::format(
          "{}: bytes {} to {} (from offset {}) are not valid batches, although everything before offset {} was on "
          "stable storage",
          path, at.position, segment.size(), at.next_offset, load_.durable_offset);
    } else {
      found_.refusal = fmt::format(
          "{}: the batch at position {} (from offset {}) is intact, but Pelton cannot read {}. The broker that wrote "
          "it can copy the records to a new topic in message format v2",
          path, at.position, at.next_offset, at.unknown_format);
    }
    Result<int64_t> modified = segment.modified_ms();
    if (!modified || at.position == 0) return;
    RefusedPlaces::of_process().put(path, {segment.size(), *modified, {at.position, at.next_offset, {}}});
  }

  Log::Parts& log_;
  PartitionFiles& files_;
  const InspectionRequest& request_;
  const LoadOptions& load_;
  const std::vector<int64_t> deleted_;  // These are the base offsets of all .log.deleted files.
  std::map<size_t, int64_t> ends_;      // Maps a segment to the offset after its last valid batch.
  Inspection found_;
  ValidPrefix prefix_;        // The result for the segment that was checked last.
  bool damaged_end_ = false;  // After a clean shutdown, the offset index did not lead to the end of the log.
};

}  // namespace

Result<Inspection> inspect_log(Log::Parts& log, PartitionFiles& files, const InspectionRequest& request) {
  return Inspector(log, files, request).run();
}

int64_t find_end_of_files(Log::Parts& log, const Inspection& found) {
  Segment& last = log.active();
  const int64_t indexed = last.next_offset().value_or(std::nullopt).value_or(-1);
  if (indexed > found.next_offset || (indexed == found.next_offset && !found.cut)) return indexed;
  ScanCursor from{0, last.base_offset()};
  if (found.cut && found.cut->segment + 1 == log.segments.size()) from = {found.cut->position, found.next_offset};
  const Result<FileFd> fd = last.file();
  if (!fd) return from.next_offset;
  // After a read error, the batches before it give the end.
  FileWindow bytes(log.files, *fd, last.size());
  return scan_batches(bytes, {.base_offset = last.base_offset()}, {.from = from}).next_offset;
}

}  // namespace pelton::storage
