#include "storage/log/replay/segment_scan.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"
#include "storage/log/replay/transaction_replay.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {
namespace {

// Returns the leader epoch of the batch at `position`, or of the next one if the segment ends there. It is -1 if that
// batch is missing or damaged.
int32_t stored_epoch_from(Log::Parts& parts, const Segment& first, uint64_t position, uint64_t first_size) {
  for (size_t i = parts.segments.index_of(first.base_offset()); i < parts.segments.size(); ++i, position = 0) {
    Segment& segment = parts.segments[i];
    const uint64_t size = &segment == &first ? first_size : segment.size();
    if (position >= size) continue;
    const Result<FileFd> file = segment.file();
    if (!file || segment.damage_begins_at(position)) break;
    HeaderReader headers(parts.files, *file, position, size);
    if (headers.just_next() != ReadStep::kBatch) break;
    return headers.header().partition_leader_epoch();
  }
  return proto::kNoPartitionLeaderEpoch;
}

// Returns the leader epoch of the last readable batch before the segment, or -1.
int32_t stored_epoch_before(Log::Parts& parts, const Segment& next) {
  int32_t epoch = proto::kNoPartitionLeaderEpoch;
  for (size_t i = parts.segments.index_of(next.base_offset()); i > 0 && epoch < 0; --i) {
    Segment& segment = parts.segments[i - 1];
    const Result<FileFd> file = segment.file();
    if (!file) break;
    IntactHeaders headers(parts.files, *file, segment.size(), segment.damage, nullptr);
    while (headers.next() == ReadStep::kBatch) epoch = headers->header().partition_leader_epoch();
  }
  return epoch;
}

// The first batch of a log has no predecessor, so the next two both have to contradict its epoch.
int32_t credible_first_epoch(Log::Parts& parts, Segment& segment, uint64_t size, const HeaderReader& headers) {
  const int32_t stored = headers.header().partition_leader_epoch();
  const Result<FileFd> file = segment.file();
  if (!file) return stored;
  HeaderReader next(parts.files, *file, headers.position() + headers.size(), size);
  if (next.just_next() != ReadStep::kBatch) return stored;
  const int32_t second = next.header().partition_leader_epoch();
  if (second < 0 || stored <= second) return stored;
  const int32_t third = stored_epoch_from(parts, segment, next.position() + next.size(), size);
  return second <= third && third < stored ? likely_epoch(stored, 0, second) : stored;
}

// No CRC covers an epoch, and one that is out of order would remove the entries of intact batches from the history. A
// survey misses it without the checkpoint, because it sees one segment. The verifier later corrects the batch.
// The segment must be pinned. Its file has `size` bytes, which Segment::size() does not show during a scan.
int32_t credible_epoch(Log::Parts& parts, Segment& segment, uint64_t size, const HeaderReader& headers) {
  const int32_t stored = headers.header().partition_leader_epoch();
  const int32_t before = parts.epochs.history().latest();
  if (!parts.config.replicated || stored == before || stored < 0) return stored;
  if (before < 0) return credible_first_epoch(parts, segment, size, headers);
  const int32_t after = stored_epoch_from(parts, segment, headers.position() + headers.size(), size);
  if (before > after || (before < stored && stored <= after)) return stored;
  // At the start of a segment, `before` can come from a torn checkpoint, which must not overrule a batch.
  const bool unconfirmed = stored < before && headers.position() == 0 && stored_epoch_before(parts, segment) != before;
  return unconfirmed ? stored : likely_epoch(stored, before, after);
}

Status take(Log::Parts& parts, const proto::BatchView& batch, Segment& segment, uint64_t position) {
  if (batch.has_producer_id()) {
    auto completed = parts.producers.apply(batch, segment, position);
    if (completed && *completed && parts.config.replicated) parts.producers.state().await_commit(**completed);
    return completed ? Status() : std::unexpected(completed.error());
  }
  parts.producers.state().set_end_offset(batch.next_offset());
  return {};
}

// A roll writes the last entries without a sync, and a power loss may take them: then batches behind the one that is
// left are newer than it says. The last of all is of the newest batch, so that few are looked at, unless times go back.
bool tells_newest(FileSystem& files, FileFd file, Segment& segment, const TimeIndexEntry& last) {
  Result<std::optional<BatchPlace>> place = segment.locate(last.offset, segment.size());
  if (!place || !*place) return false;
  HeaderReader headers(files, file, (*place)->position, segment.size());
  ReadStep step = headers.next();
  while (step == ReadStep::kBatch && headers.header().max_timestamp() <= last.timestamp) step = headers.next();
  return step == ReadStep::kEnd;
}

// Returns the base offset of the batch that holds `offset`, if the batch has another leader epoch than the listed one.
std::optional<int64_t> batch_with_unlisted_epoch(Log::Parts& parts, int64_t offset) {
  if (offset < parts.offsets.start()) return std::nullopt;
  Result<LogReader::Found> found = LogReader(parts).find_batch(offset);
  if (!found || found->segment == nullptr || !found->segment->damage.empty()) return std::nullopt;
  Result<FileFd> file = found->segment->file();
  if (!file) return std::nullopt;
  HeaderReader headers(parts.files, *file, found->place.position, found->segment->written());
  if (headers.just_next() != ReadStep::kBatch) return std::nullopt;
  const int32_t epoch = headers.header().partition_leader_epoch();
  if (epoch < 0 || epoch == parts.epochs.history().epoch_of(found->place.last_offset)) return std::nullopt;
  return found->place.base_offset;
}

}  // namespace

Status scan_segment(Log::Parts& parts, Segment& segment, ScanFor what, const ResumePoint* from) {
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  uint64_t size = segment.size();
  const Status reset = from ? segment.resume_scan(*from) : segment.reset_for_scan(what == ScanFor::kEverything);
  if (!reset) return reset;
  if (what == ScanFor::kEverything) parts.producers.begin_scan(parts, segment);
  SegmentPin pin(&segment);
  LeaderEpochs* epochs = what == ScanFor::kEverything ? &parts.epochs.rewrite() : nullptr;
  IntactHeaders headers(parts.files, *fd, size, segment.damage, epochs, segment.size());
  std::vector<uint8_t> control;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    Result<proto::BatchView> batch = with_control_record(parts.files, *fd, *headers, control);
    if (!batch) return std::unexpected(batch.error());
    if (epochs != nullptr)
      parts.epochs.note_batch(credible_epoch(parts, segment, size, *headers), batch->base_offset());
    segment.skip_to(headers->position());
    Status taken = segment.note_append(*batch, parts.config.index_interval_bytes);
    if (taken && what == ScanFor::kEverything) taken = take(parts, *batch, segment, headers->position());
    if (taken) taken = segment.flush_indexes(false);
    if (!taken) return taken;
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers->error());
  segment.skip_to(size);
  return step == ReadStep::kEnd ? Status() : sys_error(EBADMSG);
}

bool indexes_sound(FileSystem& files, Segment& segment) {
  Result<OffsetIndexEntry> last = segment.offset_index().last(segment.path(kOffsetIndexSuffix));
  Result<TimeIndexEntry> time = segment.time_index().last(segment.path(kTimeIndexSuffix));
  Result<FileFd> fd = segment.file();
  if (!last || !time || !fd) return false;
  if (time->timestamp >= 0 && time->offset < segment.base_offset()) return false;
  Result<bool> offsets_ascend = segment.offset_index().ascends(segment.path(kOffsetIndexSuffix));
  Result<bool> times_ascend = segment.time_index().ascends(segment.path(kTimeIndexSuffix));
  if (!offsets_ascend || !*offsets_ascend || !times_ascend || !*times_ascend) return false;
  if (!tells_newest(files, *fd, segment, *time)) return false;
  if (segment.offset_index().file().entries() == 0) return true;
  if (last->position >= segment.size()) return false;
  return segment.verify(*last).value_or(false);
}

Status take_epochs_from_headers(Log::Parts& parts, Segment& segment, uint64_t from) {
  Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  const SegmentPin pin(&segment);
  LeaderEpochs& epochs = parts.epochs.rewrite();
  IntactHeaders headers(parts.files, *file, segment.size(), segment.damage, &epochs, from);
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    epochs.assign(credible_epoch(parts, segment, segment.size(), *headers), headers->header().base_offset());
  }
  return step == ReadStep::kFailed ? Status(std::unexpected(headers->error())) : Status();
}

Status correct_leader_epochs(Log::Parts& parts) {
  // Recovery has taken the last epochs from the batches.
  if (parts.epochs.history().assigned_from() < parts.offsets.next()) return {};
  const std::optional<int64_t> last = batch_with_unlisted_epoch(parts, parts.offsets.next() - 1);
  if (!last || (*last > parts.offsets.start() && !batch_with_unlisted_epoch(parts, *last - 1))) return {};
  parts.epochs.rewrite().load({});
  for (const auto& segment : parts.segments) {
    if (Status taken = take_epochs_from_headers(parts, *segment); !taken) return taken;
  }
  log_warn("Rebuilt {}, which did not match the batches", parts.path(kLeaderEpochCheckpoint));
  return {};
}

bool has_batch_before(Log::Parts& parts, const LeaderEpochEntry& entry) {
  if (parts.local_start() >= std::min(entry.start_offset, parts.offsets.next())) return false;
  const Result<LogReader::Found> first = LogReader(parts).find_batch(parts.local_start());
  if (!first || first->segment == nullptr || first->place.base_offset >= entry.start_offset) return false;
  const int32_t epoch = stored_epoch_of(parts.files, *first->segment, first->place.last_offset);
  return epoch >= 0 && epoch <= entry.epoch;
}

std::optional<OffsetRange> last_batch_of_own_epoch(Log::Parts& parts) {
  const Result<LogReader::Found> last = LogReader(parts).find_batch(parts.offsets.next() - 1);
  if (!last || last->segment == nullptr) return std::nullopt;
  const LeaderEpochs& epochs = parts.epochs.history();
  if (epochs.epoch_of(last->place.base_offset - 1) == epochs.latest()) return std::nullopt;
  return OffsetRange{last->place.base_offset, parts.offsets.next()};
}

}  // namespace pelton::storage
