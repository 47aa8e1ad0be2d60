// ProducerLog: loading and snapshots.
#include <algorithm>

#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/replay/transaction_replay.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

// No batch of a segment was written after the file's last modification. The loop of a worker does not run, so the time
// comes from its Io.
ProducerClock clock_of_segment(const Log::Parts& log, const Segment& segment) {
  Io& io = log.storage.loop.io();
  const int64_t wall_ms = io.wall_ms();
  return {.now_ms = static_cast<int64_t>(io.now_ns() / ns_of_ms(1)),
          .wall_ms = wall_ms,
          .expiration_ms = log.config.producer_id_expiration_ms,
          .source = BatchSource::kDisk,
          .min_age_ms = std::max<int64_t>(wall_ms - segment.modified_ms().value_or(wall_ms), 0),
          .idle_offset = log.producers.idle_offset()};
}

// A batch that the disk cannot read is not intact.
Result<bool> has_intact_batches(Log::Parts& log, size_t index) {
  Segment& segment = log.segments[index];
  const Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  const auto damaged = find_damaged_batch(log.files, *file, segment.written(), written_limits(log, index));
  if (!damaged && damaged.error().code != EIO) return std::unexpected(damaged.error());
  return damaged && !*damaged;
}

// The replay began in the segment at `first`. A transaction can span segments, so damage in one makes the results of
// all later ones unreliable. They are still better than an empty index. An index that is kept is checked when a reader
// needs it.
Status repair_replayed_indexes(Log::Parts& log, size_t first,
                               const std::vector<std::pair<size_t, SegmentAborts>>& replayed) {
  size_t unverified = first;
  bool intact = true;
  for (const auto& [index, aborts] : replayed) {
    Segment& segment = log.segments[index];
    const auto indexed = segment.transaction_index().all(segment.path(kTransactionIndexSuffix));
    if (!indexed && indexed.error().code != EBADMSG) return std::unexpected(indexed.error());
    if (indexed && *indexed != aborts.entries && needs_intact_batches(log.config, *indexed)) {
      for (; intact && unverified < index && !indexed->empty(); ++unverified) {
        const Result<bool> verified = has_intact_batches(log, unverified);
        if (!verified) return std::unexpected(verified.error());
        intact = *verified;
      }
      if (!intact && !indexed->empty()) continue;
      const Result<bool> own = has_intact_batches(log, index);
      if (!own) return std::unexpected(own.error());
      if (!*own) continue;
    }
    if (Status repaired = repair_transaction_index(log.files, segment, aborts.entries); !repaired) return repaired;
  }
  return {};
}

}  // namespace

void ProducerLog::begin_empty(const ShardStorage& storage) {
  state_ = std::make_unique<ProducerState>();
  state_->table().join(storage.producer_budget);
}

ProducerTable& ProducerLog::table_at(const Log::Parts& log, int64_t wall_ms, bool historic) {
  const auto now_ms = static_cast<int64_t>(log.storage.loop.now_ns() / ns_of_ms(1));
  state_->table().set_clock({.now_ms = now_ms,
                             .wall_ms = wall_ms,
                             .expiration_ms = log.config.producer_id_expiration_ms,
                             .paused = log.producers_paused,
                             .source = historic ? BatchSource::kCatchUp : BatchSource::kLive,
                             .idle_offset = idle_.offset()});
  return state_->table();
}

void ProducerLog::begin_scan(const Log::Parts& log, const Segment& segment) {
  state_->table().set_clock(clock_of_segment(log, segment));
}

void ProducerLog::renew(const Log::Parts& log, int64_t wall_ms, int64_t producer_id, int64_t offset) {
  table_at(log, wall_ms).write(producer_id);
  idle_.hold_at(offset);
}

void ProducerLog::expire(const Log::Parts& log, int64_t wall_ms) {
  constexpr size_t kMaxSmallTable = 2048;
  ProducerTable& table = table_at(log, wall_ms);
  if (table.size() <= kMaxSmallTable) table.expire(wall_ms, log.config.producer_id_expiration_ms);
}

// A log that has seen few producers has little to replay, and gets no checkpoint entry.
void ProducerLog::sample_idle_offset(const Log::Parts& log) {
  if (idle_.offset() == 0 && state_->table().added() <= ProducerBudget::kGuaranteedPerLog) return;
  idle_.sample(log.offsets.written_end().offset, static_cast<int64_t>(log.storage.loop.now_ns() / ns_of_ms(1)));
}

std::shared_ptr<ProducerBudget> ProducerLog::hand_over_budget(const ShardStorage& storage) {
  if (state_) state_->table().release_charge();
  return storage.producer_budget;
}

void ProducerLog::restore(const Log::Parts& log, Bytes snapshot) {
  begin_empty(log.storage);
  begin_scan(log, log.segments.holding(log.offsets.next() - 1));
  replay_producer_snapshot(snapshot, *state_);
  state_->set_end_offset(log.offsets.next());
  state_->expire(log.storage.loop.wall_ms(), log.config.producer_id_expiration_ms);
}

// Nothing is written before all batches have been read, so that a log that turns out damaged keeps its files.
Status ProducerLog::load(Log::Parts& log) {
  Result<SnapshotFile> choice = read_newest_snapshot(log, log.offsets.written_end().offset);
  if (!choice) return std::unexpected(choice.error());
  auto rebuilt = std::make_unique<ProducerState>();
  last_snapshot_ = choice->offset;
  ProducerTable& table = rebuilt->table();
  table.join(log.storage.producer_budget);
  if (const std::string bytes = std::move(choice->bytes); bytes.size() > kSnapshotEntryBytes) {
    table.set_clock(clock_of_segment(log, log.segments.holding(choice->offset - 1)));
    replay_producer_snapshot(as_bytes(bytes), *rebuilt);
  }
  rebuilt->set_end_offset(choice->offset >= 0 ? choice->offset : log.offsets.start());
  std::vector<std::pair<size_t, SegmentAborts>> replayed;
  const size_t first = log.segments.index_of(rebuilt->end_offset());
  for (size_t i = first; i < log.segments.size(); ++i) {
    // Recovery has not looked at what is behind the end yet: it may be torn.
    if (std::max(rebuilt->end_offset(), log.segments[i].base_offset()) >= log.offsets.written_end().offset) break;
    table.set_clock(clock_of_segment(log, log.segments[i]));
    Result<SegmentAborts> aborts = replay_segment(log.files, log.segments[i], *rebuilt);
    if (!aborts) return std::unexpected(aborts.error());
    if (aborts->whole) replayed.emplace_back(i, std::move(*aborts));
  }
  if (Status repaired = repair_replayed_indexes(log, first, replayed); !repaired) return repaired;
  const int64_t end = log.offsets.written_end().offset;
  for (const std::string& unusable : choice->unusable) {
    // A crash can empty the snapshot of a roll at the recovery point, which no sync has covered yet.
    if (unusable == log.segments.holding(end).path(kSnapshotSuffix) && log.segments.holding(end).base_offset() == end &&
        read_file(log.files, unusable, 0)) {
      continue;
    }
    log_warn("{} is not a valid producer snapshot; the producer state was rebuilt from the batches", unusable);
    if (Status kept = keep_if_newer(log.files, unusable, kSnapshotVersion); !kept) return kept;
  }
  rebuilt->set_end_offset(log.offsets.next());
  rebuilt->expire(log.storage.loop.wall_ms(), log.config.producer_id_expiration_ms);
  state_ = std::move(rebuilt);
  return {};
}

Result<std::optional<CompletedTransaction>> ProducerLog::apply(
    const proto::BatchView& batch, Segment& segment, uint64_t position) {
  std::optional<CompletedTransaction> completed =
      state_->apply(batch, {batch.base_offset(), segment.base_offset(), position});
  if (completed && completed->aborted) {
    Status noted = segment.note_aborted(abort_entry(*completed, *state_));
    if (!noted) return std::unexpected(noted.error());
  }
  return completed;
}

Status ProducerLog::write_snapshot(const Log::Parts& log, int64_t offset) {
  const std::vector<uint8_t> bytes = encode_producer_snapshot(*state_);
  Status wrote = write_producer_snapshot(log.files, log.path(segment_file_name(offset, kSnapshotSuffix)), bytes);
  if (!wrote) return wrote;
  const std::vector<int64_t> replaced = snapshots_replaced_by(log.segments, offset);
  for (int64_t old : replaced) (void)log.files.unlink(log.path(segment_file_name(old, kSnapshotSuffix)));
  note_snapshot(offset, replaced);
  return {};
}

bool ProducerLog::reuse_empty_snapshot(const Log::Parts& log, int64_t offset) {
  const std::vector<int64_t> replaced = snapshots_replaced_by(log.segments, offset);
  if (state_->size() > 0 || replaced.size() != 1) return false;
  const std::vector<uint8_t> bytes = encode_producer_snapshot(*state_);
  const std::string previous = log.path(segment_file_name(replaced.front(), kSnapshotSuffix));
  if (read_file(log.files, previous, bytes.size()).value_or("") != as_text(bytes)) return false;
  if (!log.files.rename(previous, log.path(segment_file_name(offset, kSnapshotSuffix)))) return false;
  note_snapshot(offset, replaced);
  return true;
}

std::vector<int64_t> ProducerLog::snapshots_replaced_by(const SegmentList& segments, int64_t offset) const {
  std::vector<int64_t> replaced;
  for (int64_t old : snapshots_) {
    if (old != offset && segments.holding(old).base_offset() != old) replaced.push_back(old);
  }
  return replaced;
}

void ProducerLog::note_snapshot(int64_t offset, const std::vector<int64_t>& replaced) {
  last_snapshot_ = offset;
  std::erase_if(snapshots_, [&](int64_t old) { return old == offset || std::ranges::binary_search(replaced, old); });
  snapshots_.insert(std::upper_bound(snapshots_.begin(), snapshots_.end(), offset), offset);
}

// Snapshots past the end describe what is no longer there; of those that start no segment only the
// newest is of use.
void ProducerLog::drop_stray_snapshots(const Log::Parts& log) {
  std::vector<int64_t> kept;
  for (size_t i = 0; i < snapshots_.size(); ++i) {
    int64_t offset = snapshots_[i];
    bool newest = i + 1 == snapshots_.size() || snapshots_[i + 1] > log.offsets.next();
    bool starts_segment = log.segments.holding(offset).base_offset() == offset;
    if (offset <= log.offsets.next() && (newest || starts_segment)) {
      kept.push_back(offset);
      continue;
    }
    (void)log.files.unlink(log.path(segment_file_name(offset, kSnapshotSuffix)));
  }
  snapshots_ = std::move(kept);
}

void ProducerLog::discard(const Log::Parts& log) {
  for (int64_t offset : std::exchange(snapshots_, {})) {
    (void)log.files.unlink(log.path(segment_file_name(offset, kSnapshotSuffix)));
  }
  state_.reset();
}

}  // namespace pelton::storage
