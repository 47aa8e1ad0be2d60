#include "storage/segment/range_check.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <tuple>

namespace pelton::storage {
namespace {

// The buffer stays in the processor's cache between the copy and the CRC.
constexpr uint64_t kCheckWindowBytes = uint64_t{128} << 10;
constexpr uint64_t kIndexSlackBytes = uint64_t{8} << 10;

// No CRC covers a base offset, so a check starts at a batch only if the index confirms its offsets. Before version 4.0,
// Apache Kafka wrote the last offset of a whole append into the entry of its first batch.
std::optional<ScanCursor> confirmed_cursor(SegmentWindow& bytes, const OffsetIndexEntry& entry) {
  std::optional<proto::BatchView> header = bytes.header(entry.position);
  if (!header) return std::nullopt;
  const ScanCursor start{.position = entry.position, .next_offset = header->base_offset()};
  for (ScanCursor at = start; header && header->base_offset() == at.next_offset;) {
    if (!proto::peek_batch_size(header->bytes()) || header->last_offset() > entry.offset) break;
    if (header->last_offset() == entry.offset) return start;
    at = {.position = at.position + header->size(), .next_offset = header->next_offset()};
    header = bytes.header(at.position);
  }
  return std::nullopt;
}

// A wrong leader epoch is a finding, but leaves offsets and records as they are.
void collect_runs(RangeCheck& check, ScanCursor begin) {
  const DamageSurvey& survey = check.survey;
  std::vector<CheckedRuns::Run>& runs = check.runs;
  bool has_offset = false;
  for (const DamagedSpan& span : survey.spans) {
    // The verifier does not count a format that it cannot read as damage either.
    if (!survey.foreign.empty() && &span == &survey.spans.back()) break;
    check.damaged.emplace_back(span.first_offset, span.end_offset);
    if (span.has_only_wrong_epoch || has_offset) continue;
    const CheckedRuns::Run bad{.begin = {.position = span.begin, .next_offset = span.first_offset},
                               .end = {.position = span.end, .next_offset = span.end_offset},
                               .error = span.may_be_intact ? EIO : EBADMSG};
    has_offset = span.end_offset > check.offset;
    if (!has_offset) runs.clear();
    if (span.first_offset > check.offset) runs.push_back({.begin = begin, .end = bad.begin});
    runs.push_back(bad);
    begin = bad.end;
  }
  const ScanCursor file_end{.position = survey.size, .next_offset = survey.limits.end_offset};
  if (!has_offset) runs.push_back({.begin = begin, .end = survey.done ? file_end : survey.cursor.value_or(begin)});
}

}  // namespace

Status RangeCheck::run(FileSystem& files, const std::atomic<bool>& cancelled) {
  if (cancelled) return sys_error(ECANCELED);
  const uint64_t size = std::min(survey.size, files.size(file).value_or(UINT64_MAX));
  // The window reads past the last batch that it needs, so it is a small part of the range.
  const uint64_t window_bytes = std::min(kCheckWindowBytes, (bytes / 8) + kIndexSlackBytes);
  ScanCursor begin = survey.cursor.value_or(ScanCursor{});
  const uint64_t from = std::min<uint64_t>(entries.empty() ? begin.position : entries.front().position, size);
  const FileRange range{file, from, std::min(size - from, bytes + window_bytes + kIndexSlackBytes)};
  const uint64_t requested_end = requests_range ? range.position + range.length : UINT64_MAX;
  SalvageWindow window(files, file, size,
                       {.read_ahead = window_bytes,
                        .max_bad_pages = 256,
                        .requests_after = requested_end,
                        .reads_twice = protects_pages});
  // The window's reads find any error.
  if (pacer && pacer->paces(range.length)) pacer->load(files, range);
  if (range.length > 0 && requests_range) std::ignore = files.load(file, range.position, range.length);

  for (const OffsetIndexEntry& entry : entries) {
    const std::optional<ScanCursor> cursor = confirmed_cursor(window, entry);
    if (!cursor || cursor->next_offset < begin.next_offset) continue;
    survey.cursor = begin = *cursor;
    break;
  }
  uint64_t batch_position = begin.position;
  for (ScanCursor at = begin; !survey.done && !window.failed() && at.next_offset <= offset;) {
    if (cancelled) return sys_error(ECANCELED);
    batch_position = at.position;
    survey.scan(window, at.position + 1);
    at = survey.cursor.value_or(at);
  }
  if (!survey.done && !window.failed()) survey.scan(window, batch_position + bytes);
  if (window.failed()) {
    if (window.error().code != EIO) return std::unexpected(window.error());
    survey.give_up(window);
  }
  collect_runs(*this, begin);
  return {};
}

}  // namespace pelton::storage
