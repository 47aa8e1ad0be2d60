// Log::Parts, what ages: retention by time and size, the log start, deletion of segments.
#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"
#include "storage/log/cold_read.h"
#include "storage/log/log_deletion.h"
#include "storage/log/log_parts.h"

namespace pelton::storage {
namespace {

// Segments that one call deletes: each costs a few renames, and their inodes have to be in memory for that.
constexpr size_t kMostAtOnce = 12;
constexpr const char* kSuffixes[] = {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix};
static_assert(kMostAtOnce * std::size(kSuffixes) < ColdRead::kMost);

// Bytes that one call reads to check segments and indexes. Other work of the shard runs before the next call.
constexpr uint64_t kRetentionReadBudget = uint64_t{4} << 20;
// A producer's clock that is ahead by less than this is not worth a message.
constexpr int64_t kClockSkewMs = 1000;

void warn_of_future_timestamp(Log::Parts& log, Segment& segment, int64_t newest_ms, int64_t now_ms) {
  thread_local LogLimiter limiter;
  uint64_t suppressed = 0;
  if (segment.future_timestamp_logged || !limiter.allow(log.storage.loop.now_ns(), suppressed)) return;
  segment.future_timestamp_logged = true;
  log_warn("{} contains a future timestamp ({}, which is {} s from now), so retention.ms deletes neither this segment "
           "nor later ones until that time has expired. Check the producers' clocks, limit "
           "message.timestamp.after.max.ms, and use retention.bytes or DeleteRecords to free the space",
           segment.path(kLogSuffix), newest_ms, (newest_ms - now_ms) / 1000);
}

void warn_of_unknown_age(Log::Parts& log, const Segment& segment, SysError error) {
  thread_local LogLimiter limiter;
  uint64_t suppressed = 0;
  if (!says_disk_failed(error) || !limiter.allow(log.storage.loop.now_ns(), suppressed)) return;
  log_warn("Cannot read {} or its indexes: {}. retention.ms keeps the segment because its age is unknown. Check the "
           "disk, or use retention.bytes or DeleteRecords to free the space",
           segment.path(kLogSuffix), to_string(error));
}

enum class SegmentAge : uint8_t { kKept, kExpired, kFileRemoved };

// A segment's age counts from its newest record; without timestamps, from its file's last change. The time index is
// enough to keep a segment, but only the batches can show that it has expired.
SegmentAge age_of(Log::Parts& log, Segment& segment, int64_t now_ms, uint64_t& budget) {
  auto expired = [&](const Result<std::optional<int64_t>>& newest) {
    return newest && *newest && now_ms - **newest > log.config.retention_ms;
  };
  Result<std::optional<int64_t>> newest = segment.indexed_newest_ms(budget);
  if (expired(newest)) newest = segment.confirmed_newest_ms(budget);
  if (expired(newest)) return SegmentAge::kExpired;
  if ((!newest || !*newest) && segment.removed()) return SegmentAge::kFileRemoved;
  if (!newest) {
    warn_of_unknown_age(log, segment, newest.error());
  } else if (*newest && **newest > now_ms + kClockSkewMs) {
    warn_of_future_timestamp(log, segment, **newest, now_ms);
  }
  return SegmentAge::kKept;
}

}  // namespace

// The order of the rules is Kafka's: time, size, log start.
size_t Log::Parts::count_expired(int64_t now_ms, int64_t high_watermark, uint64_t& read_budget) {
  uint64_t excess = 0;
  if (config.delete_policy && config.retention_bytes >= 0) {
    uint64_t size = size_bytes();
    uint64_t keep = static_cast<uint64_t>(config.retention_bytes);
    excess = size > keep ? size - keep : 0;
  }
  size_t count = 0;
  for (size_t i = 0; i < segments.size() && count < kMostAtOnce; ++i) {
    Segment& segment = *segments[i];
    bool last = i + 1 == segments.size();
    int64_t end = last ? next_offset : segments[i + 1]->base_offset();
    if (end > high_watermark || (last && segment.size() == 0)) break;
    if (segment.has_swap_names()) break;  // A crash would bring back some of the segments that it replaces.
    bool over = excess > 0 && excess >= segment.size();
    bool before_start = !last && end <= log_start_offset;
    excess -= std::min(excess, segment.size());
    if (!over && !before_start) {
      if (!config.delete_policy || config.retention_ms < 0) break;
      SegmentAge age = age_of(*this, segment, now_ms, read_budget);
      if (age == SegmentAge::kKept) break;
      // The file may be put back, so the log start passes it only when a later segment is deleted.
      if (age == SegmentAge::kFileRemoved) continue;
    }
    count = i + 1;
  }
  return std::min(count, kMostAtOnce);
}

// Indexes are checked here because this visits every log in the background, which keeps the check out of startup.
void Log::Parts::look_at_retention(int64_t now_ms, int64_t high_watermark) {
  if (failed || closed || unmade) return;
  uint64_t budget = kRetentionReadBudget;
  size_t count = count_expired(now_ms, high_watermark, budget);
  for (size_t i = count; i < segments.size() && count == 0; ++i) {
    Status checked = segments[i]->check_indexes(budget);
    if (checked) checked = segments[i]->save_rebuilt_indexes();
    if (!checked && checked.error().code != ENOENT) break;  // The next retention check tries again.
  }
  retention_unfinished = budget == 0;
  for (size_t i = 0; i < count; ++i) {
    for (const char* suffix : kSuffixes) (void)files.exists(segments[i]->path(suffix));
  }
}

// A full disk may have room for the next segment's name alone. What is deleted does without the rest: the ends of its
// indexes, and a snapshot of the producers. Its aborted transactions have to be in their file, since it stays when its
// own name cannot be changed.
Status Log::Parts::roll_to_delete() {
  Status rolled = roll();
  if (rolled) return rolled;
  suspend_or_fail(rolled.error());
  if (failed || active().transaction_index().file().unwritten()) return rolled;
  return begin_segment();
}

// Deletes from the front while the rule holds and everything in the segment is below the high watermark.
int Log::Parts::apply_retention(int64_t now_ms, int64_t high_watermark) {
  if (failed || closed) return 0;
  if (producers) producers->expire(now_ms, config.producer_id_expiration_ms);
  // After look_at_retention(), reading more would make the shard wait for the disk.
  std::optional<bool> unfinished = std::exchange(retention_unfinished, std::nullopt);
  uint64_t budget = unfinished.has_value() ? 0 : UINT64_MAX;
  size_t count = count_expired(now_ms, high_watermark, budget);
  if (count == 0) return unfinished.value_or(false) ? 1 : 0;
  // There is always an active segment.
  if (count == segments.size()) {
    if (Status rolled = roll_to_delete(); !rolled) {
      suspend_or_fail(rolled.error());
      --count;
    }
  }
  if (failed || count == 0) return 0;
  Result<size_t> deleted = delete_front(count);
  if (deleted) return static_cast<int>(*deleted);
  suspend_or_fail(deleted.error());
  return 0;
}

// The .log file's name decides: a segment whose .log keeps its name stays, with all that come after it. Other
// files that cannot be renamed are removed under the name they have.
Result<size_t> Log::Parts::rename_front(size_t count, std::vector<std::string>& doomed) {
  for (size_t i = 0; i < count; ++i) {
    for (const char* suffix : kSuffixes) {
      std::string name = segments[i]->path(suffix);
      Status renamed = files.rename(name, name + kDeletedSuffix);
      if (!renamed && suffix == kLogSuffix && renamed.error().code != ENOENT) {
        if (i == 0) return std::unexpected(renamed.error());
        return i;
      }
      doomed.push_back(renamed ? name + kDeletedSuffix : name);
    }
  }
  return count;
}

Result<size_t> Log::Parts::delete_front(size_t count) {
  CHECK(count < segments.size());
  std::vector<std::string> doomed;
  Result<size_t> renamed = rename_front(count, doomed);
  if (!renamed) return renamed;
  for (size_t i = 0; i < *renamed; ++i) storage.descriptors->bury(std::move(segments[i]));
  segments.erase(segments.begin(), segments.begin() + static_cast<ptrdiff_t>(*renamed));
  int64_t new_first = segments.front()->base_offset();
  while (!snapshots.empty() && snapshots.front() < new_first) {
    std::string name = path(segment_file_name(snapshots.front(), kSnapshotSuffix));
    doomed.push_back(files.rename(name, name + kDeletedSuffix) ? name + kDeletedSuffix : name);
    snapshots.erase(snapshots.begin());
  }
  storage.deletions->delete_files(std::move(doomed), config.file_delete_delay_ms, directory_sync);
  if (synced_end.offset < new_first) synced_end = {new_first, new_first, 0};
  set_log_start_offset(new_first);
  if (Status flushed = flush_epochs(); !flushed) suspend_or_fail(flushed.error());
  return renamed;
}

void Log::Parts::set_log_start_offset(int64_t offset) {
  if (offset <= log_start_offset) return;
  log_start_offset = std::min(offset, next_offset);
  if (epochs.truncate_from_start(log_start_offset)) epochs_dirty = true;
}

}  // namespace pelton::storage
