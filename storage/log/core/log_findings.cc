#include "storage/log/core/log_findings.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// Further reports widen a neighboring range.
constexpr size_t kMaxReportedRanges = 1024;

std::optional<OffsetRange> first_range_from(const std::vector<OffsetRange>& ranges, int64_t offset, int64_t start) {
  const auto found = std::ranges::upper_bound(ranges, std::max(offset, start), {}, &OffsetRange::end);
  if (found == ranges.end()) return std::nullopt;
  return OffsetRange{std::max(found->begin, start), found->end};
}

void subtract_range(std::vector<OffsetRange>& ranges, OffsetRange removed) {
  for (const OffsetRange& range : std::exchange(ranges, {})) {
    if (range.begin < removed.begin) ranges.push_back({range.begin, std::min(range.end, removed.begin)});
    if (range.end > removed.end) ranges.push_back({std::max(range.begin, removed.end), range.end});
  }
}

}  // namespace

std::optional<OffsetRange> LogFindings::missing_from(int64_t offset) const {
  return found_.gaps.empty() ? std::nullopt : first_range_from(found_.gaps, offset, log_.local_start());
}

std::optional<OffsetRange> LogFindings::damage_from(int64_t offset) const {
  return found_.damage.empty() ? std::nullopt : first_range_from(found_.damage, offset, log_.local_start());
}

std::optional<OffsetRange> LogFindings::gap_from(int64_t offset) const {
  if (!log_.config.replicated) return std::nullopt;
  const std::optional<OffsetRange> missing = missing_from(offset);
  const std::optional<OffsetRange> damaged = damage_from(offset);
  return !missing || (damaged && damaged->begin < missing->begin) ? damaged : missing;
}

bool LogFindings::on_damage(OffsetRange range) {
  range = {std::max(range.begin, log_.local_start()), std::min(range.end, log_.offsets.written_end().offset)};
  if (range.begin >= range.end || log_.state.failed()) return false;
  found_.skipped_damage = has_uncertain_transactions();
  std::vector<OffsetRange>& damage = found_.damage;
  const auto next = std::ranges::upper_bound(damage, range.begin, {}, &OffsetRange::end);
  if (next != damage.end() && next->begin < range.end) return false;
  if (damage.size() < kMaxReportedRanges) {
    damage.insert(next, range);
  } else if (next != damage.end()) {
    next->begin = range.begin;
  } else {
    damage.back().end = range.end;
  }
  const SegmentList& segments = log_.segments;
  for (size_t i = segments.index_of(range.begin); i <= segments.index_of(range.end - 1); ++i) {
    if (segments[i].survey == SurveyState::kDone) segments[i].survey = SurveyState::kNone;
    segments[i].distrusts_checks = true;
  }
  return true;
}

void LogFindings::on_start_raised() {
  std::erase_if(found_.damage, [&](const OffsetRange& range) { return range.end <= log_.local_start(); });
}

bool LogFindings::is_gap_marker(int64_t segment_base) const {
  return std::ranges::count(found_.gap_markers, segment_base, &OffsetRange::begin) > 0;
}

// The damage of a replicated log stays until its repair.
void LogFindings::on_verified(OffsetRange offsets) {
  if (log_.config.replicated) return;
  for (OffsetRange& known : found_.damage) {
    if (std::max(known.begin, log_.offsets.start()) >= offsets.begin) known.begin = std::max(known.begin, offsets.end);
  }
  std::erase_if(found_.damage, [](const OffsetRange& known) { return known.begin >= known.end; });
}

void LogFindings::on_truncation(int64_t offset, bool restart) {
  std::vector<OffsetRange>& markers = found_.gap_markers;
  std::erase_if(markers, [&](const OffsetRange& marker) { return restart || marker.end > offset; });
  // The log ends after its last remaining batch, so only a marker keeps a gap at the end.
  for (OffsetRange& gap : found_.gaps) {
    if (restart || gap.end >= offset) gap.end = markers.empty() ? gap.begin : markers.back().end;
  }
  std::erase_if(found_.gaps, [](const OffsetRange& gap) { return gap.end <= gap.begin; });
  std::erase_if(found_.damage, [&](const OffsetRange& range) { return restart || range.begin >= offset; });
  if (!found_.damage.empty()) found_.damage.back().end = std::min(found_.damage.back().end, offset);
}

void LogFindings::on_repair_began() {
  std::erase_if(found_.rewrites, [&](int64_t base) {
    const Segment& segment = log_.segments.holding(base);
    return segment.base_offset() != base || segment.size() == 0;
  });
}

void LogFindings::on_damage_beyond_end(int64_t offset) { subtract_range(found_.damage, {offset, INT64_MAX}); }

void LogFindings::on_surveyed(const Segment& segment, int64_t end_offset) {
  std::erase(found_.rewrites, segment.base_offset());
  if (segment.damage.empty()) found_.rewrites.push_back(segment.base_offset());
  subtract_range(found_.damage, {segment.base_offset(), end_offset});
  for (const DamagedSpan& span : segment.damage) {
    const bool matters = std::max(span.first_offset, log_.local_start()) < span.end_offset;
    if (matters) found_.damage.push_back({span.first_offset, span.end_offset});
  }
  std::ranges::sort(found_.damage, {}, &OffsetRange::begin);
}

void LogFindings::on_restored(OffsetRange offsets) {
  subtract_range(found_.damage, offsets);
  std::erase(found_.rewrites, offsets.begin);
  if (found_.damage.empty() && found_.rewrites.empty()) found_.skipped_damage = false;
}

void LogFindings::on_gap_filled(OffsetRange offsets, int64_t stand_in_base) {
  subtract_range(found_.gaps, offsets);
  std::erase_if(found_.gap_markers, [&](const OffsetRange& marker) { return marker.begin == stand_in_base; });
}

}  // namespace pelton::storage
