#include "storage/log/replay/transaction_replay.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "reactor/base/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {

Result<SnapshotFile> read_newest_snapshot(Log::Parts& log, int64_t offset) {
  SnapshotFile file;
  for (size_t i = log.producers.snapshots().size(); i-- > 0;) {
    if (log.producers.snapshots()[i] > offset) continue;
    std::string path = log.path(segment_file_name(log.producers.snapshots()[i], kSnapshotSuffix));
    Result<std::string> text = read_file(log.files, path, kMaxSnapshotBytes);
    if (!text && text.error().code == ENOENT) continue;
    if (!text && text.error().code != EFBIG) return std::unexpected(text.error());
    if (!text || !is_producer_snapshot(as_bytes(*text))) {
      file.unusable.push_back(std::move(path));
      continue;
    }
    file.bytes = std::move(*text);
    file.offset = log.producers.snapshots()[i];
    break;
  }
  return file;
}

Result<SnapshotChoice> newest_snapshot(Log::Parts& log, int64_t offset) {
  const Result<SnapshotFile> file = read_newest_snapshot(log, offset);
  if (!file) return std::unexpected(file.error());
  SnapshotChoice choice;
  choice.offset = file->offset;
  if (file->offset >= 0) replay_producer_snapshot(as_bytes(file->bytes), choice.state);
  choice.state.set_end_offset(file->offset >= 0 ? file->offset : log.offsets.start());
  return choice;
}

Result<proto::BatchView> with_control_record(FileSystem& files, FileFd file, const HeaderReader& headers,
                                             std::vector<uint8_t>& buffer) {
  if (!headers.header().control() || !headers.header().has_producer_id()) return headers.header();
  buffer.resize(headers.size());
  Result<size_t> got = files.pread(file, buffer, headers.position());
  if (!got) return std::unexpected(got.error());
  if (*got < buffer.size()) return sys_error(EBADMSG);
  return proto::BatchView(buffer);
}

AbortedTransaction abort_entry(const CompletedTransaction& completed, const ProducerState& state) {
  std::optional<LogPosition> open = state.first_open_transaction();
  return {completed.producer_id, completed.first.offset, completed.last_offset,
          open ? open->offset : completed.last_offset + 1};
}

bool index_agrees(const std::vector<AbortedTransaction>& indexed, const SegmentAborts& replayed, bool exact) {
  auto expected = replayed.entries.begin();
  int64_t previous = -1;
  for (const AbortedTransaction& entry : indexed) {
    if (entry.last_offset <= previous || entry.first_offset < 0 || entry.first_offset > entry.last_offset) return false;
    previous = entry.last_offset;
    if (expected == replayed.entries.end() || expected->last_offset != entry.last_offset) {
      if (!std::ranges::binary_search(replayed.other_markers, std::pair(entry.last_offset, entry.producer_id))) {
        return false;
      }
      continue;
    }
    bool begins_right =
        exact ? entry.first_offset == expected->first_offset : entry.first_offset <= expected->first_offset;
    if (!begins_right || entry.producer_id != expected->producer_id) return false;
    if (entry.last_stable_offset > expected->last_stable_offset) return false;
    ++expected;
  }
  return expected == replayed.entries.end();
}

void replay_batch(const proto::BatchView& batch, const LogPosition& place, ProducerState& state,
                  SegmentAborts& aborts) {
  auto completed = state.apply(batch, place);
  if (completed && completed->aborted) aborts.entries.push_back(abort_entry(*completed, state));
  if (!completed && batch.control()) aborts.other_markers.emplace_back(batch.last_offset(), batch.producer_id());
}

Status replay_headers(FileSystem& files, FileFd file, int64_t segment_base, uint64_t& position, uint64_t end,
                      ProducerState& state, SegmentAborts& aborts) {
  HeaderReader headers(files, file, position, end);
  std::vector<uint8_t> control;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    if (headers.header().base_offset() >= state.end_offset() && headers.header().has_producer_id()) {
      Result<proto::BatchView> batch = with_control_record(files, file, headers, control);
      if (!batch) return std::unexpected(batch.error());
      replay_batch(*batch, {batch->base_offset(), segment_base, position}, state, aborts);
    }
    position += headers.size();
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return step == ReadStep::kEnd ? Status() : sys_error(EBADMSG);
}

Result<SegmentAborts> replay_segment(FileSystem& files, Segment& segment, ProducerState& state) {
  SegmentAborts aborts;
  Result<std::optional<BatchPlace>> start = segment.locate(state.end_offset(), segment.written());
  if (!start) return std::unexpected(start.error());
  if (!*start) return aborts;
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  uint64_t position = (*start)->position;
  aborts.whole = position == 0 && state.end_offset() <= (*start)->base_offset;
  const Status replayed = replay_headers(files, *fd, segment.base_offset(), position, segment.written(), state, aborts);
  if (!replayed) return std::unexpected(replayed.error());
  return aborts;
}

bool needs_intact_batches(const LogConfig& config, const std::vector<AbortedTransaction>& indexed) {
  return config.replicated || !indexed.empty();
}

SegmentLimits written_limits(const Log::Parts& log, size_t index) {
  const int64_t end = log.segments.end_of(index, log.offsets.written_end().offset);
  return {log.segments[index].base_offset(), end, end};
}

Result<std::optional<int64_t>> find_damaged_batch(FileSystem& files, FileFd file, uint64_t size,
                                                  const SegmentLimits& limits) {
  FileWindow bytes(files, file, size);
  const BatchScan scan = scan_batches(bytes, limits, {.only_valid_prefix = true});
  // A file that is too short is damaged.
  if (!bytes.status() && bytes.status().error().code != EBADMSG) return std::unexpected(bytes.status().error());
  return scan.position == size ? std::nullopt : std::optional(scan.next_offset);
}

Status repair_transaction_index(FileSystem& files, Segment& segment, const std::vector<AbortedTransaction>& entries) {
  std::string path = segment.path(kTransactionIndexSuffix);
  TransactionIndex& index = segment.transaction_index();
  Result<std::vector<AbortedTransaction>> found = index.all(path);
  if (!found && found.error().code != EBADMSG) return std::unexpected(found.error());
  if (!found || *found != entries) {
    Status wrote = keep_if_newer(files, path, TransactionIndex::kVersion);
    if (wrote) wrote = write_transaction_index(files, path, entries);
    if (!wrote) return wrote;
    index.file().rewritten(static_cast<uint32_t>(entries.size()));
    log_warn("Rebuilt {}, which was missing or damaged", path);
  }
  segment.transactions_checked = true;
  segment.aborts_checksum = checksum_of_aborts(entries);
  return {};
}

}  // namespace pelton::storage
