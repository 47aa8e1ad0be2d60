// The missing and damaged ranges of a log. LogRepair narrows and removes them.
#include <algorithm>
#include <cstddef>
#include <optional>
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

}  // namespace

std::optional<OffsetRange> Log::missing_from(int64_t offset) const {
  return findings_.gaps.empty() ? std::nullopt : first_range_from(findings_.gaps, offset, parts_->local_start());
}

std::optional<OffsetRange> Log::damage_from(int64_t offset) const {
  return findings_.damage.empty() ? std::nullopt : first_range_from(findings_.damage, offset, parts_->local_start());
}

std::optional<OffsetRange> Log::gap_from(int64_t offset) const {
  const std::optional<OffsetRange> missing = missing_from(offset);
  const std::optional<OffsetRange> damaged = parts_->config.replicated ? damage_from(offset) : std::nullopt;
  return !missing || (damaged && damaged->begin < missing->begin) ? damaged : missing;
}

bool Log::note_damage(OffsetRange range) {
  range = {std::max(range.begin, parts_->local_start()), std::min(range.end, written_end().offset)};
  if (range.begin >= range.end || failed()) return false;
  findings_.skipped_damage = has_uncertain_transactions();
  std::vector<OffsetRange>& damage = findings_.damage;
  const auto next = std::ranges::upper_bound(damage, range.begin, {}, &OffsetRange::end);
  if (next != damage.end() && next->begin < range.end) return false;
  if (damage.size() < kMaxReportedRanges) {
    damage.insert(next, range);
  } else if (next != damage.end()) {
    next->begin = range.begin;
  } else {
    damage.back().end = range.end;
  }
  const SegmentList& segments = parts_->segments;
  for (size_t i = segments.index_of(range.begin); i <= segments.index_of(range.end - 1); ++i) {
    if (segments[i].survey == SurveyState::kDone) segments[i].survey = SurveyState::kNone;
  }
  return true;
}

void Log::forget_deleted_damage() {
  std::erase_if(findings_.damage, [&](const OffsetRange& range) { return range.end <= parts_->local_start(); });
}

void Log::report_read_error(int64_t offset, SysError error) {
  if (parts_->access.may(Activity::kBookkeeping))
    LogReader(*parts_).suspect(parts_->segments.holding(offset), offset, error);
}

std::optional<int64_t> Log::find_file(std::span<const FileFd> files) const {
  for (const auto& segment : parts_->segments) {
    const bool matches = segment->is_open() && std::ranges::binary_search(files, segment->file().value_or(-1));
    if (matches) return segment->base_offset();
  }
  return std::nullopt;
}

}  // namespace pelton::storage
