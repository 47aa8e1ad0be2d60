// Log::Parts, the producers' half: loading, snapshots, transactions.
#include <algorithm>

#include "reactor/base/log.h"
#include "storage/format/transaction_index.h"
#include "storage/log/log_parts.h"
#include "storage/log/transaction_check.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {

// Nothing is written before all batches have been read, so that a log that turns out damaged keeps its files.
Status Log::Parts::load_producers() {
  Result<SnapshotChoice> choice = newest_snapshot(*this, written_end.offset);
  if (!choice) return std::unexpected(choice.error());
  auto state = std::make_unique<ProducerState>(std::move(choice->state));
  snapshot_offset = choice->offset;
  std::vector<std::pair<Segment*, SegmentAborts>> replayed;
  for (size_t i = segment_index(state->end_offset()); i < segments.size(); ++i) {
    // Recovery has not looked at what is behind the end yet: it may be torn.
    if (std::max(state->end_offset(), segments[i]->base_offset()) >= written_end.offset) break;
    Result<SegmentAborts> aborts = replay_segment(files, *segments[i], *state);
    if (!aborts) return std::unexpected(aborts.error());
    if (aborts->whole) replayed.emplace_back(segments[i].get(), std::move(*aborts));
  }
  for (const auto& [segment, aborts] : replayed) {
    if (Status repaired = repair_transaction_index(files, *segment, aborts.entries); !repaired) return repaired;
  }
  for (const std::string& unusable : choice->unusable) {
    log_warn("{} is not a valid producer snapshot; the producer state was rebuilt from the batches", unusable);
    if (Status kept = keep_if_newer(files, unusable, kSnapshotVersion); !kept) return kept;
  }
  state->set_end_offset(next_offset);
  state->expire(storage.loop.wall_ms(), config.producer_id_expiration_ms);
  producers = std::move(state);
  return {};
}

Result<std::optional<CompletedTransaction>> Log::Parts::apply_to_producers(
    const proto::BatchView& batch, Segment& segment, uint64_t position) {
  std::optional<CompletedTransaction> completed =
      producers->apply(batch, {batch.base_offset(), segment.base_offset(), position});
  if (completed && completed->aborted) {
    Status noted = segment.note_aborted(abort_entry(*completed, *producers));
    if (!noted) return std::unexpected(noted.error());
  }
  return completed;
}

Status Log::Parts::write_snapshot(int64_t offset) {
  const std::vector<uint8_t> bytes = encode_producer_snapshot(*producers, config.replicated);
  Status wrote = write_producer_snapshot(files, path(segment_file_name(offset, kSnapshotSuffix)), bytes);
  if (!wrote) return wrote;
  const std::vector<int64_t> replaced = snapshots_replaced_by(offset);
  for (int64_t old : replaced) (void)files.unlink(path(segment_file_name(old, kSnapshotSuffix)));
  note_snapshot(offset, replaced);
  return {};
}

std::vector<int64_t> Log::Parts::snapshots_replaced_by(int64_t offset) const {
  std::vector<int64_t> replaced;
  for (int64_t old : snapshots) {
    if (old != offset && segments[segment_index(old)]->base_offset() != old) replaced.push_back(old);
  }
  return replaced;
}

void Log::Parts::note_snapshot(int64_t offset, const std::vector<int64_t>& replaced) {
  snapshot_offset = offset;
  std::erase_if(snapshots, [&](int64_t old) { return old == offset || std::ranges::binary_search(replaced, old); });
  snapshots.insert(std::upper_bound(snapshots.begin(), snapshots.end(), offset), offset);
}

std::optional<LogPosition> Log::Parts::first_unstable(int64_t high_watermark) {
  std::optional<LogPosition> first = producers->first_unstable(high_watermark);
  if (!first) return first;
  // What was deleted before it has no end any more.
  int64_t offset = std::max(first->offset, log_start_offset);
  if (offset == first->offset && first->segment_base != kUnknownSegment) return first;
  if (std::optional<LogPosition> found = position_of(offset)) return found;
  // Unreadable: nothing of its segment is shown.
  return LogPosition{offset, segments[segment_index(offset)]->base_offset(), 0};
}

Result<std::vector<AbortedTransaction>, proto::ErrorCode> Log::Parts::aborted_transactions(
    int64_t offset, const FileSlice& slice) {
  std::vector<AbortedTransaction> aborted;
  size_t at = segment_index(slice.segment_base);
  std::optional<int64_t> upper;  // Most logs have no aborted transaction and never need it.
  for (size_t i = at; i < segments.size(); ++i) {
    Segment& segment = *segments[i];
    // Looking for a lost file in every later segment would read the whole log for one fetch.
    if (Status checked = check_transaction_index(*this, i, i <= at + 1); !checked) return unreadable(checked.error());
    if (segment.transaction_index().file().entries() == 0) continue;
    if (!upper) {
      Result<int64_t> bound = upper_bound_of(at, slice.position + slice.length);
      if (!bound) return unreadable(bound.error());
      upper = *bound;
    }
    Result<bool> complete = segment.transaction_index().collect(
        segment.path(kTransactionIndexSuffix), offset, *upper, aborted);
    if (!complete && complete.error().code == EBADMSG) {
      segment.transactions_checked = false;  // The client's retry rebuilds the index.
    }
    if (!complete) return unreadable(complete.error());
    if (*complete) break;
  }
  return aborted;
}

// An offset above everything that begins before `position`: what the offset index says, so it may be
// above more than that.
Result<int64_t> Log::Parts::upper_bound_of(size_t index, uint64_t position) {
  Segment& segment = *segments[index];
  Result<std::optional<OffsetIndexEntry>> entry =
      segment.offset_index().first_from(segment.path(kOffsetIndexSuffix), position);
  if (!entry && entry.error().code != EBADMSG) return std::unexpected(entry.error());
  if (entry && *entry) {
    Result<bool> right = segment.verify(**entry);
    if (!right) return std::unexpected(right.error());
    if (*right) return (*entry)->offset;
  }
  return index + 1 < segments.size() ? segments[index + 1]->base_offset() : next_offset;
}

}  // namespace pelton::storage
