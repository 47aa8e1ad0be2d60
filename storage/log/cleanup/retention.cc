// What ages: retention by time and size, the log start, deletion of segments.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/files/log_events.h"
#include "storage/log/files/segment_renames.h"
#include "storage/log/files/start_snapshots.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// Segments that one step deletes. Other work in the partition directory, such as a roll, waits for their renames.
constexpr size_t kMostAtOnce = 12;
constexpr const char* kSuffixes[] = {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix};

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
           "disk, or use {} to free the space",
           segment.path(kLogSuffix), to_string(error),
           log.config.remote_storage ? "local.retention.bytes" : "retention.bytes or DeleteRecords");
}

void warn_of_unreachable_prefix(Log::Parts& log) {
  thread_local LogLimiter limiter;
  uint64_t suppressed = 0;
  if (!limiter.allow(log.storage.loop.now_ns(), suppressed)) return;
  log_warn("{} has offsets {} to {} only in an object store, so they cannot be read and retention deletes nothing. "
           "Configure tiered storage, or give them up with DeleteRecords",
           *log.directory, log.offsets.start(), log.local_start() - 1);
}

struct RetentionLimits {
  int64_t ms = -1;
  int64_t bytes = -1;
  bool local = false;  // Only uploaded segments expire, and the log start stays.
};

// A log with a remote prefix keeps its segments while it does not upload, because the older records have to go first.
RetentionLimits limits_of(const Log::Parts& log) {
  const LogConfig& config = log.config;
  if (config.remote_storage && !config.remote_copy_disabled) {
    return {config.local_retention_ms, config.local_retention_bytes, true};
  }
  if (log.has_remote_prefix()) return {.local = true};
  return config.delete_policy ? RetentionLimits{config.retention_ms, config.retention_bytes} : RetentionLimits{};
}

enum class SegmentAge : uint8_t { kKept, kExpired, kFileRemoved };

// A segment's age counts from its newest record; without timestamps, from its file's last change. The time index is
// enough to keep a segment, but only the batches can show that it has expired.
SegmentAge age_of(Log::Parts& log, Segment& segment, const RetentionLimits& limits, int64_t now_ms, uint64_t& budget) {
  auto expired = [&](const Result<std::optional<int64_t>>& newest) {
    if (!newest || !*newest) return false;
    // A future timestamp does not keep an uploaded segment on the local disk (KAFKA-20609).
    const int64_t time_ms = limits.local && **newest > now_ms ? segment.modified_ms().value_or(now_ms) : **newest;
    return now_ms - time_ms > limits.ms;
  };
  Result<std::optional<int64_t>> newest = segment.indexed_newest_ms(budget);
  if (expired(newest)) newest = segment.confirmed_newest_ms(budget);
  if (expired(newest)) return SegmentAge::kExpired;
  if ((!newest || !*newest) && segment.removed()) return SegmentAge::kFileRemoved;
  if (!newest) {
    warn_of_unknown_age(log, segment, newest.error());
  } else if (!limits.local && *newest && **newest > now_ms + kClockSkewMs) {
    warn_of_future_timestamp(log, segment, **newest, now_ms);
  }
  return SegmentAge::kKept;
}

// Runs on the worker. `bases` holds the base offsets of the expired segments and of the first one that stays.
// A segment whose .log file keeps its name stays, with all that come after it. Other files that cannot be renamed are
// unlinked at once, because a later topic of the same name could own that name by the end of the delay.
Status rename_expired(NameChanges& changes, const std::string& directory, const std::vector<int64_t>& bases,
                      const std::vector<int64_t>& snapshots, bool in_order) {
  Status ordered;
  auto doom = [&](int64_t offset, const char* suffix) {
    std::string name = directory + "/" + segment_file_name(offset, suffix);
    Status renamed = changes.rename(name, name + kDeletedSuffix);
    if (!renamed && suffix == kLogSuffix && renamed.error().code != ENOENT) return renamed;
    if (renamed) changes.doomed.push_back(name + kDeletedSuffix);
    if (!renamed && renamed.error().code != ENOENT) (void)changes.unlink(name);
    // A power loss could otherwise leave a hole in the local segments, which readers would skip.
    if (in_order && suffix == kLogSuffix) {
      ordered = sync_once(*changes.files, {.path = directory, .is_directory = true});
    }
    return Status();
  };
  Status renamed;
  while (renamed && ordered && changes.progress + 1 < bases.size()) {
    for (const char* suffix : kSuffixes) {
      if (renamed) renamed = doom(bases[changes.progress], suffix);
    }
    if (renamed) ++changes.progress;
  }
  if (changes.progress == 0) return renamed;
  if (!ordered && !is_transient(ordered.error())) return ordered;
  for (int64_t offset : snapshots) {
    if (offset < bases[changes.progress]) (void)doom(offset, kSnapshotSuffix);
  }
  return {};
}

bool has_tail_below(const Log::Parts& log, int64_t base) {
  return log.has_tail() && log.offsets.file_end().segment_base < base;
}

void start_deletion(Log::Parts& log, size_t count) {
  begin_renames(log, SegmentRenames::Purpose::kRetention);
  std::vector<int64_t> bases;
  for (size_t i = 0; i < count; ++i) {
    bases.push_back(log.segments[i].base_offset());
    for (const char* suffix : kSuffixes) {
      std::string name = log.segments[i].path(suffix);
      log.renames->follow(name, name, name + kDeletedSuffix);
    }
  }
  bases.push_back(log.segments[count].base_offset());
  const bool keeps_start = log.renames->keeps_log_start = limits_of(log).local;
  const bool leaves_prefix = keeps_start && bases.back() > log.offsets.start();
  if (leaves_prefix) {
    std::vector<int64_t> secured;
    std::ranges::set_union(log.producers.snapshots(), bases, std::back_inserter(secured));
    log.producers.note_found_snapshots(secured);
  }
  const std::vector<int64_t>& all = log.producers.snapshots();
  std::vector<int64_t> snapshots(all.begin(), std::ranges::lower_bound(all, bases.back()));
  std::optional<TierMarker> marker;
  // The topic may enable tiering before the new start is durable, and a load would then miss the deleted records.
  const bool is_needed = keeps_start || log.config.remote_topic;
  if (is_needed || log.config.remote_system) {
    marker = TierMarker::of(keeps_start ? log.offsets.start() : bases.back(), bases.back(), log.epochs.history());
  }
  log.renames->start([directory = log.directory, bases, snapshots, marker, is_needed, leaves_prefix,
                      in_order = keeps_start || has_tail_below(log, bases.back()),
                      successor_durable = log.segments[count].name_durable()](NameChanges& changes) {
    FileSystem& files = *changes.files;
    // A power loss could otherwise keep a rename and undo the roll, and the log would end before its durable end.
    // A deletion that lacks space or descriptors for the sync goes ahead, because it may be what frees them.
    const Status named = successor_durable ? Status() : sync_once(files, {.path = *directory, .is_directory = true});
    if (!named && !is_transient(named.error())) return named;
    const Status secured = leaves_prefix ? secure_start_snapshots(files, *directory, bases) : Status();
    if (!secured) return secured;
    Status marked = marker ? save_tier_marker(files, *directory, *marker) : Status();
    if (!marker || (!marked && !is_needed && is_transient(marked.error())))
      marked = remove_tier_marker(files, *directory);
    return marked ? rename_expired(changes, *directory, bases, snapshots, in_order) : marked;
  });
}

// Drops the segments that the worker has renamed, and returns their number.
int end_deletion(Log::Parts& log) {
  std::shared_ptr<SegmentRenames> renames = end_renames(log);
  if (!renames->outcome()) {
    log.suspend_or_fail(renames->outcome().error());
    return 0;
  }
  NameChanges& changes = renames->changes();
  log_deleted_segments(log, std::span(renames->deletion_reasons).first(changes.progress));
  uint64_t bytes = 0;
  for (size_t i = 0; i < changes.progress; ++i) bytes += log.segments[i].size();
  if (has_tail_below(log, log.segments[changes.progress].base_offset())) drop_tail(log);
  log.segments.retire_oldest(changes.progress);
  int64_t first = log.segments[0].base_offset();
  log.producers.forget_snapshots(INT64_MIN, first);
  log.storage.deletions->delete_files(std::move(changes.doomed), log.config.file_delete_delay_ms, log.sync.directory(),
                                      bytes);
  log.sync.advance({first, first, 0});
  if (!renames->keeps_log_start) log.set_log_start_offset(first);
  log.storage.appends->mark_dirty(log);  // The append queue saves the leader epochs.
  return static_cast<int>(changes.progress);
}

// Starts to write the indexes of closed segments that were rebuilt in memory, and returns whether there are any.
bool start_saving_indexes(Log::Parts& log) {
  auto writes = std::make_shared<std::vector<IndexWrite>>();
  std::vector<IndexFile*> indexes;
  auto add = [&](IndexFile& index, const Segment& segment, const char* suffix) {
    if (!index.stale() || index.writing()) return;
    writes->push_back(*index.begin_write(segment.path(suffix), index.appended(), false));
    indexes.push_back(&index);
  };
  for (size_t i = 0; i + 1 < log.segments.size() && indexes.size() < kMostAtOnce; ++i) {
    Segment& segment = log.segments[i];
    if (segment.has_swap_names()) continue;
    add(segment.offset_index().file(), segment, kOffsetIndexSuffix);
    add(segment.time_index().file(), segment, kTimeIndexSuffix);
  }
  if (indexes.empty()) return false;
  begin_renames(log, SegmentRenames::Purpose::kIndexes);
  auto write_all = [writes](NameChanges& changes) {
    for (IndexWrite& write : *writes) {
      if (Status wrote = write.perform(*changes.files); !wrote) return wrote;
    }
    return Status();
  };
  log.renames->start(std::move(write_all), [&log, writes, indexes] {
    for (size_t i = 0; i < indexes.size(); ++i) {
      indexes[i]->end_write((*writes)[i]);
      log.storage.files->unsynced().add({.path = (*writes)[i].path});
    }
  });
  return true;
}

// Returns whether the offsets from a segment's base to the next one include missing records. Those may be younger than
// the segment, and followers would delete their copies if the log start passed them.
bool includes_gap(Retention::Gaps gaps, OffsetRange offsets) {
  const auto gap = std::ranges::upper_bound(gaps, offsets.begin, {}, &OffsetRange::end);
  return gap != gaps.end() && gap->begin < offsets.end;
}

// Returns a reason for each segment, from the first on, that is past the limits and below the high watermark.
// The order of the rules is Kafka's: time, size, log start.
std::vector<DeletionReason> find_expired(Log::Parts& log, Retention::Gaps gaps, int64_t now_ms, int64_t high_watermark,
                                         uint64_t& read_budget) {
  const RetentionLimits limits = limits_of(log);
  const DeletionReason by_size = limits.local ? DeletionReason::kLocalSize : DeletionReason::kSize;
  const DeletionReason by_time = limits.local ? DeletionReason::kLocalTime : DeletionReason::kTime;
  uint64_t excess = 0;
  if (limits.bytes >= 0) {
    uint64_t size = log.segments.size_bytes();
    uint64_t keep = static_cast<uint64_t>(limits.bytes);
    excess = size > keep ? size - keep : 0;
  }
  std::vector<DeletionReason> reasons;
  for (size_t i = 0; i < log.segments.size() && reasons.size() < kMostAtOnce; ++i) {
    Segment& segment = log.segments[i];
    bool last = i + 1 == log.segments.size();
    int64_t end = last ? log.offsets.next() : log.segments[i + 1].base_offset();
    if (end > high_watermark || (last && segment.size() == 0)) break;
    if (segment.has_swap_names()) break;  // A crash would bring back some of the segments that it replaces.
    bool over = excess > 0 && excess >= segment.size();
    bool before_start = !last && end <= log.offsets.start();
    // An expired active segment is only rolled. The roll's sync makes the producer snapshot at `end` durable.
    if (limits.local && !last && !before_start && end > std::min(log.tiering.remote_end(), log.sync.recovery_point()))
      break;
    // The object store has the missing records for which this segment stands, and readers would skip them here.
    if (limits.local && !before_start &&
        (segment.size() == 0 || segment.base_offset() < log.tiering.superseded_end())) {
      reasons.resize(i + 1, DeletionReason::kFileRemoved);
      continue;
    }
    excess -= std::min(excess, segment.size());
    if (!over && !before_start) {
      if (limits.ms < 0) break;
      // An empty segment stands for missing ones, and has no age of its own.
      SegmentAge age =
          segment.size() == 0 ? SegmentAge::kFileRemoved : age_of(log, segment, limits, now_ms, read_budget);
      if (age == SegmentAge::kKept) break;
      // The file may be put back, so the log start passes it only when a later segment is deleted.
      if (age == SegmentAge::kFileRemoved) continue;
      if (!limits.local && includes_gap(gaps, {segment.base_offset(), end})) continue;
    }
    reasons.resize(i, DeletionReason::kFileRemoved);
    reasons.push_back(before_start ? DeletionReason::kLogStart : over ? by_size : by_time);
  }
  reasons.resize(std::min(reasons.size(), kMostAtOnce));
  return reasons;
}

// See LogTiering::expired_end(). The segments need not have been uploaded.
int64_t find_totally_expired(Log::Parts& log, Retention::Gaps gaps, int64_t now_ms, int64_t high_watermark,
                             uint64_t& read_budget) {
  if (!limits_of(log).local || log.has_remote_prefix() || !log.config.delete_policy) return 0;
  const RetentionLimits limits{log.config.retention_ms, log.config.retention_bytes};
  uint64_t rest = log.segments.size_bytes();
  int64_t expired = 0;
  for (size_t i = 0; i + 1 < log.segments.size() && log.segments[i + 1].base_offset() <= high_watermark; ++i) {
    Segment& segment = log.segments[i];
    const int64_t end = log.segments[i + 1].base_offset();
    rest -= segment.size();
    if (end <= log.offsets.start() || segment.size() == 0) continue;
    const bool over = limits.bytes >= 0 && std::cmp_greater_equal(rest, limits.bytes);
    if (!over) {
      const SegmentAge age = limits.ms < 0 ? SegmentAge::kKept : age_of(log, segment, limits, now_ms, read_budget);
      if (age == SegmentAge::kKept) break;
      if (age == SegmentAge::kFileRemoved || includes_gap(gaps, {segment.base_offset(), end})) continue;
    }
    expired = end;
  }
  return expired;
}

}  // namespace

void Retention::start_roll(Log::Parts& log) {
  auto done = [this](Status outcome) {
    roll_ = Roll::kEnded;
    roll_outcome_ = outcome;
  };
  if (log.state.failed()) return done(std::unexpected(log.state.failure()));
  if (log.active().size() == 0) return done({});
  roll_ = Roll::kRunning;
  log.start_roll();
  log.pending->rolls.back().to_delete = true;
  log.pending->done = done;
}

int Retention::step(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark) {
  // After prefetch(), reading more would make the shard wait for the disk.
  std::optional<bool> unfinished = std::exchange(unfinished_, std::nullopt);
  // After an error, the next retention check writes the indexes again.
  if (log.renames && log.renames->finished(SegmentRenames::Purpose::kIndexes))
    return end_renames(log)->outcome() ? 1 : 0;
  if (log.renames) return log.renames->finished(SegmentRenames::Purpose::kRetention) ? end_deletion(log) : 1;
  if (roll_ == Roll::kRunning) return 1;
  uint64_t budget = unfinished.has_value() ? 0 : UINT64_MAX;
  std::vector<DeletionReason> reasons = find_expired(log, gaps, now_ms, high_watermark, budget);
  size_t count = reasons.size();
  if (count == 0) return start_saving_indexes(log) || unfinished.value_or(false) ? 1 : 0;
  // There is always an active segment.
  if (count == log.segments.size()) {
    if (roll_ == Roll::kNone) {
      if (!log.rolling()) start_roll(log);
      return 1;
    }
    // The caller learns from the refusal that a full disk blocks retention.
    if (!roll_outcome_) log.suspend_or_fail(roll_outcome_.error());
    if (--count == 0 || log.state.failed()) return 0;
  }
  // A stuck tail is deleted with its segment. A replay can bring back at most what has expired.
  const int64_t first_kept = log.segments[count].base_offset();
  if (!has_tail_below(log, first_kept) && !log.storage.syncs->may_change_below(log, first_kept)) return 1;
  if (!roll_outcome_) roll_ = Roll::kNone;  // The deletion may make room for the roll.
  start_deletion(log, count);
  log.renames->deletion_reasons = std::move(reasons);
  return 1;
}

// Indexes are checked here because this visits every log in the background, which keeps the check out of startup.
void Retention::prefetch(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark) {
  if (!log.access.may(Activity::kRetentionScan)) return;
  uint64_t budget = kRetentionReadBudget;
  size_t count = find_expired(log, gaps, now_ms, high_watermark, budget).size();
  log.tiering.on_retention_scanned(find_totally_expired(log, gaps, now_ms, high_watermark, budget));
  for (size_t i = count; i < log.segments.size() && count == 0; ++i) {
    Status checked = log.segments[i].check_indexes(budget);
    if (!checked && checked.error().code != ENOENT) break;  // The next retention check tries again.
  }
  // The append queue has a worker save the indexes of the active segment, in order with its other index writes.
  if (log.active().has_rebuilt_indexes()) log.storage.appends->mark_dirty(log);
  unfinished_ = budget == 0;
}

// Deletes from the front while the rule holds and everything in the segment is below the high watermark.
int Retention::apply(Log::Parts& log, Gaps gaps, int64_t now_ms, int64_t high_watermark) {
  if (!log.access.may(Activity::kRetention)) return 0;
  if (log.producers.loaded() && log.access.may(Activity::kRenames)) log.producers.expire(log, now_ms);
  if (!log.config.remote_system && log.has_remote_prefix()) warn_of_unreachable_prefix(log);
  // A recovery can leave closed segments unsynced. Their upload must not wait for the next append.
  if (log.config.remote_storage && log.sync.has_unsynced_roll()) {
    log.storage.syncs->want(log, log.sync.goal());
    log.storage.syncs->start();
  }
  int result = step(log, gaps, now_ms, high_watermark);
  if (result == 0) end_pass();
  return result;
}

void Log::Parts::set_log_start_offset(int64_t offset) {
  if (offset <= offsets.start() || !access.may(Activity::kUpdate)) return;
  offsets.raise_start(offset);
  ++storage.counters.log_starts_raised;
  epochs.truncate_from_start(offsets.start());
}

}  // namespace pelton::storage
