#include "storage/log/transaction_check.h"

#include <algorithm>
#include <optional>

#include "reactor/base/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/batch_scanner.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

// In place of a removed batch, compaction may leave a header without a producer, which belongs to no transaction.
Result<bool> has_first_batch(Log::Parts& log, const AbortedTransaction& entry) {
  Result<LogReader::Found> first = LogReader(log).find_batch(entry.first_offset);
  if (!first) return std::unexpected(first.error());
  if (first->segment == nullptr || first->place.base_offset != entry.first_offset) return false;
  if (first->place.size > proto::kBatchHeaderSize) return true;
  Result<FileFd> fd = first->segment->file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(log.files, *fd, first->place.position, first->segment->written());
  ReadStep step = headers.just_next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return step != ReadStep::kBatch || headers.header().has_producer_id();
}

// Compaction drops an entry once the transaction's batches are gone, although a snapshot may still show the transaction
// as open. Such a marker may or may not have an entry.
Status excuse_compacted(Log::Parts& log, const Segment& segment, SegmentAborts& aborts) {
  std::vector<AbortedTransaction> required;
  for (const AbortedTransaction& entry : aborts.entries) {
    Result<bool> has_batches = entry.first_offset >= segment.base_offset() ? true : has_first_batch(log, entry);
    if (!has_batches) return std::unexpected(has_batches.error());
    if (*has_batches) {
      required.push_back(entry);
    } else {
      aborts.other_markers.emplace_back(entry.last_offset, entry.producer_id);
    }
  }
  aborts.entries = std::move(required);
  std::ranges::sort(aborts.other_markers);
  return {};
}

// Replays from the state's end offset through the segment at `index`, and returns that segment's result.
Result<SegmentAborts> replay_through(Log::Parts& log, size_t index, ProducerState& state) {
  for (size_t i = log.segments.index_of(state.end_offset()); i < index; ++i) {
    if (log.segments[i].removed()) continue;
    if (auto replayed = replay_segment(log.files, log.segments[i], state); !replayed) return replayed;
  }
  return replay_segment(log.files, log.segments[index], state);
}

// A replay checks neither CRCs nor offsets. This function checks both, and a replicated log reports the damage.
Result<bool> has_damaged_batch(Log::Parts& log, size_t index) {
  Segment& segment = log.segments[index];
  const Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  const int64_t end = log.segments.end_of(index, log.offsets.written_end().offset);
  FileWindow bytes(log.files, *file, segment.written());
  const BatchScan scan = scan_batches(bytes, {segment.base_offset(), end, end}, {.only_valid_prefix = true});
  if (!bytes.status()) return LogReader(log).suspect(segment, scan.next_offset, bytes.status().error());
  if (scan.position == segment.written()) return false;
  LogReader(log).suspect(segment, scan.next_offset, {EBADMSG});
  return true;
}

Status compare_with_batches(Log::Parts& log, size_t index) {
  Segment& segment = log.segments[index];
  if (!segment.damage.empty()) return {};  // The repaired segment is checked again.
  auto indexed = segment.transaction_index().all(segment.path(kTransactionIndexSuffix));
  if (!indexed && indexed.error().code != EBADMSG) return std::unexpected(indexed.error());
  Result<SnapshotChoice> before = newest_snapshot(log, segment.base_offset());
  if (!before) return std::unexpected(before.error());
  if (before->offset < 0) before->state.set_end_offset(log.segments[0].base_offset());

  // Earlier segments are read only to rebuild the index, not to check it.
  bool known = before->offset == segment.base_offset() || segment.base_offset() == 0;
  ProducerState empty;
  Result<SegmentAborts> replayed = replay_segment(log.files, segment, known ? before->state : empty);
  if (replayed && indexed) {
    SegmentAborts expected = *replayed;
    bool compacted = log.config.compact_policy;
    if (Status excused = compacted ? excuse_compacted(log, segment, expected) : Status(); !excused) return excused;
    if (index_agrees(*indexed, expected, known && !compacted)) return {};
    // Only intact batches overrule an index. No repair follows on a single node, so it rebuilds a lost index anyway.
    const Result<bool> damaged = log.config.replicated || !indexed->empty() ? has_damaged_batch(log, index) : false;
    if (!damaged) return std::unexpected(damaged.error());
    if (*damaged) return {};
  }
  if (replayed && !known) replayed = replay_through(log, index, before->state);
  if (replayed) return repair_transaction_index(log.files, segment, replayed->entries);
  // If the batches are damaged, a well-formed index is the best information there is.
  return indexed && replayed.error().code == EBADMSG ? Status() : std::unexpected(replayed.error());
}

}  // namespace

bool has_transactional_producer(const ProducerState& state) {
  bool found = false;
  state.for_each([&](int64_t, const ProducerEntry& entry) {
    found = found || entry.coordinator_epoch >= 0 || entry.transaction_first_offset >= 0;
  });
  return found;
}

Result<SnapshotChoice> newest_snapshot(Log::Parts& log, int64_t offset) {
  SnapshotChoice choice;
  choice.state.set_end_offset(log.offsets.start());
  for (size_t i = log.producers.snapshots().size(); i-- > 0;) {
    if (log.producers.snapshots()[i] > offset) continue;
    std::string path = log.path(segment_file_name(log.producers.snapshots()[i], kSnapshotSuffix));
    Result<std::string> text = read_file(log.files, path, kMaxSnapshotBytes);
    if (!text && text.error().code == ENOENT) continue;
    if (!text && text.error().code != EFBIG) return std::unexpected(text.error());
    std::optional<ProducerState> loaded = text ? decode_producer_snapshot(as_bytes(*text)) : std::nullopt;
    if (!loaded) {
      choice.unusable.push_back(std::move(path));
      continue;
    }
    choice.state = std::move(*loaded);
    choice.offset = log.producers.snapshots()[i];
    choice.state.set_end_offset(choice.offset);
    break;
  }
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

Result<SegmentAborts> replay_segment(FileSystem& files, Segment& segment, ProducerState& state) {
  SegmentAborts aborts;
  Result<std::optional<BatchPlace>> start = segment.locate(state.end_offset(), segment.written());
  if (!start) return std::unexpected(start.error());
  if (!*start) return aborts;
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  aborts.whole = (*start)->position == 0 && state.end_offset() <= (*start)->base_offset;
  HeaderReader headers(files, *fd, (*start)->position, segment.written());
  std::vector<uint8_t> control;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    if (headers.header().base_offset() < state.end_offset() || !headers.header().has_producer_id()) continue;
    Result<proto::BatchView> batch = with_control_record(files, *fd, headers, control);
    if (!batch) return std::unexpected(batch.error());
    replay_batch(*batch, {batch->base_offset(), segment.base_offset(), headers.position()}, state, aborts);
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step != ReadStep::kEnd) return sys_error(EBADMSG);
  return aborts;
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
  return {};
}

Status check_transaction_index(Log::Parts& log, size_t index, bool even_without_file) {
  Segment& segment = log.segments[index];
  IndexFile& file = segment.transaction_index().file();
  if (!file.opened()) {
    if (Status opened = file.open(segment.path(kTransactionIndexSuffix)); !opened) return opened;
  }
  // Queued batches may have entries but are not in the file, so a later call does the check.
  if ((segment.transactions_checked && !file.damaged()) || segment.size() > segment.written()) return {};
  bool has_file = !file.missing() || file.entries() > 0;
  if (!has_file && !even_without_file) return {};
  if (has_file || has_transactional_producer(log.producers.state())) {
    if (segment.removed()) return {};
    if (Status compared = compare_with_batches(log, index); !compared) return compared;
  }
  segment.transactions_checked = true;
  return {};
}

}  // namespace pelton::storage
