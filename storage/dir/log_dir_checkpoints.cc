// The checkpoint entries of a log directory, and the files that hold them.
//
// Shards change single entries under checkpoints_mutex. The threads that write the files copy a few entries at a time,
// and format and write them without that mutex.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/dir/log_dir_state.h"
#include "storage/file/file_replacement.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

bool is_of_empty_log(const PartitionCheckpoint& line) {
  return line.recovery_point == 0 && line.log_start_offset == 0 && line.high_watermark == 0 && line.clean_end == 0;
}

// Returns whether the log start has changed. A client may have been given a later one since `next` was collected.
bool replace_checkpoint(PartitionCheckpoint& line, const PartitionCheckpoint& next) {
  const int64_t old_start = line.log_start_offset;
  const bool same_topic = line.topic_id == next.topic_id;
  line = next;
  if (same_topic) line.log_start_offset = std::max(line.log_start_offset, old_start);
  return line.log_start_offset != old_start;
}

}  // namespace

std::vector<SyncPath> LogDir::checkpoint_paths() const { return {{.path = path(), .is_directory = true}}; }

std::optional<PartitionCheckpoint> LogDir::checkpoint_of(const TopicPartition& id) const {
  const std::lock_guard guard(state_->checkpoints_mutex);
  const auto found = state_->checkpoints.find(id);
  if (found == state_->checkpoints.end()) return std::nullopt;
  return static_cast<const PartitionCheckpoint&>(found->second);
}

std::vector<TopicPartition> LogDir::in_checkpoints() const {
  std::vector<TopicPartition> ids;
  state_->for_each_checkpoint([&](const PartitionCheckpoint& line) { ids.push_back(line.id); });
  return ids;
}

void LogDir::State::for_each_checkpoint(const std::function<void(const PartitionCheckpoint&)>& visit) {
  std::vector<PartitionCheckpoint> copies;
  do {
    std::unique_lock guard(checkpoints_mutex);
    auto next = copies.empty() ? checkpoints.begin() : checkpoints.upper_bound(copies.back().id);
    for (copies.clear(); next != checkpoints.end() && copies.size() < kCheckpointsPerLock; ++next) {
      copies.push_back(next->second);
    }
    guard.unlock();
    for (const PartitionCheckpoint& line : copies) visit(line);
  } while (copies.size() == kCheckpointsPerLock);
}

// Only the shutdown calls this, when no shard needs the mutex any more.
void LogDir::note_checkpoints(const std::vector<PartitionCheckpoint>& all) {
  const std::lock_guard guard(state_->checkpoints_mutex);
  auto before = std::exchange(state_->checkpoints, {});
  for (const PartitionCheckpoint& next : all) {
    state_->checkpoints.insert(before.extract(next.id));
    if (replace_checkpoint(state_->checkpoints[next.id], next)) ++state_->starts_version;
  }
  for (const auto& [id, line] : before) {
    // The partition was created after the entries were collected, and a client knows this log start.
    if (line.noted_in_round == state_->round) {
      state_->checkpoints.emplace(id, line);
    } else {
      state_->note_gone(line);
    }
  }
  ++state_->round;
  state_->lines_unsaved = true;
}

void LogDir::update_checkpoints(const std::vector<PartitionCheckpoint>& batch) {
  const auto fields = [](const PartitionCheckpoint& line) {
    return std::tuple(line.topic_id, line.recovery_point, line.log_start_offset, line.high_watermark, line.clean_end,
                      line.caught_up_ms, line.idle_offset);
  };
  const std::lock_guard guard(state_->checkpoints_mutex);
  for (const PartitionCheckpoint& next : batch) {
    if (next.home != this) continue;
    ++state_->lines_in_round;
    const auto [entry, added] = state_->checkpoints.try_emplace(next.id);
    if (!added && fields(entry->second) == fields(next)) continue;
    if (replace_checkpoint(entry->second, next)) ++state_->starts_version;
    state_->lines_unsaved = true;
  }
}

bool LogDir::has_unconfirmed_checkpoints() const {
  const std::lock_guard guard(state_->checkpoints_mutex);
  return state_->checkpoints.size() > state_->lines_in_round;
}

std::optional<TopicPartition> LogDir::drop_stale_checkpoints(const TopicPartition& from, const IsStale& is_stale) {
  const std::lock_guard guard(state_->checkpoints_mutex);
  auto next = state_->checkpoints.lower_bound(from);
  for (size_t checked = 0; next != state_->checkpoints.end(); ++checked) {
    if (checked == State::kCheckpointsPerLock) return next->first;
    const auto entry = next++;
    if (!is_stale(entry->second)) continue;
    state_->note_gone(entry->second);
    state_->checkpoints.erase(entry);
    state_->lines_unsaved = true;
  }
  return std::nullopt;
}

void LogDir::end_checkpoint_round() {
  const std::lock_guard guard(state_->checkpoints_mutex);
  ++state_->round;
  state_->lines_in_round = 0;
}

Status LogDir::save_checkpoints() {
  const std::lock_guard saving(state_->saving_mutex);
  std::unique_lock guard(state_->checkpoints_mutex);
  if (!state_->lines_unsaved) return {};
  guard.unlock();
  return state_->write_checkpoints();
}

Status LogDir::State::write_checkpoints() {
  std::set<TopicPartition> left;  // It is destroyed after the mutex has been released.
  std::unique_lock guard(checkpoints_mutex);
  leaving_lines.swap(stale_lines);
  lines_unsaved = false;
  guard.unlock();
  std::vector<OffsetCheckpointEntry> recovery;
  std::vector<OffsetCheckpointEntry> watermark;
  std::vector<OffsetCheckpointEntry> compacted;
  std::vector<OffsetCheckpointEntry> caught_up;
  std::vector<OffsetCheckpointEntry> idle;
  for_each_checkpoint([&](const PartitionCheckpoint& line) {
    recovery.push_back({line.id.topic, line.id.partition, line.recovery_point});
    watermark.push_back({line.id.topic, line.id.partition, line.high_watermark});
    if (line.clean_end > 0) compacted.push_back({line.id.topic, line.id.partition, line.clean_end});
    if (line.caught_up_ms > 0) caught_up.push_back({line.id.topic, line.id.partition, line.caught_up_ms});
    if (line.idle_offset > 0) idle.push_back({line.id.topic, line.id.partition, line.idle_offset});
  });
  const auto save = [&](const char* name, const std::vector<OffsetCheckpointEntry>& entries) {
    return replace_file_synced(files, path(name), format_offset_checkpoint(entries));
  };
  Status saved = save(kRecoveryPointCheckpoint, recovery);
  if (saved) saved = save(kHighWatermarkCheckpoint, watermark);
  // Most directories have nothing that is compacted.
  if (saved && (!compacted.empty() || files.exists(path(kCleanerCheckpoint)))) {
    saved = save(kCleanerCheckpoint, compacted);
  }
  if (saved && (!caught_up.empty() || files.exists(path(kCaughtUpCheckpoint)))) {
    saved = save(kCaughtUpCheckpoint, caught_up);
  }
  if (saved && (!idle.empty() || files.exists(path(kIdleOffsetCheckpoint)))) saved = save(kIdleOffsetCheckpoint, idle);
  guard.lock();
  left.swap(leaving_lines);
  if (!saved) {
    if (left.size() > stale_lines.size()) stale_lines.swap(left);
    stale_lines.merge(left);
    lines_unsaved = true;
  }
  guard.unlock();
  return saved;
}

Status LogDir::forget(const std::vector<TopicPartition>& deleted) {
  const std::lock_guard saving(state_->saving_mutex);
  std::vector<decltype(state_->checkpoints)::node_type> lines;
  for (const TopicPartition& id : deleted) {
    const std::lock_guard guard(state_->checkpoints_mutex);
    auto line = state_->checkpoints.extract(id);
    if (!line) continue;
    state_->note_gone(line.mapped());
    lines.push_back(std::move(line));
  }
  {
    // A checkpoint round may have dropped the entries already, and the files may still have them.
    const std::lock_guard guard(state_->checkpoints_mutex);
    if (lines.empty() && !state_->lines_unsaved) return {};
  }
  state_->unsettled = true;
  const Status saved = state_->write_checkpoints();
  if (saved) return {};
  // The files still have the entries, which the next creation of such a partition must know.
  for (auto& line : lines) {
    const std::lock_guard guard(state_->checkpoints_mutex);
    if (line.mapped().log_start_offset > 0) ++state_->starts_version;
    state_->checkpoints.insert(std::move(line));
  }
  return saved;
}

// The recovery point of an earlier partition would make a new log look damaged, unless that partition was always empty.
Status LogDir::State::forget_earlier(const TopicPartition& id) {
  std::unique_lock guard(checkpoints_mutex);
  if (const auto line = checkpoints.extract(id); line && !is_of_empty_log(line.mapped())) note_gone(line.mapped());
  const auto start = stale_starts.find(id);
  const bool has_stale_start = start != stale_starts.end() && start->second > starts_in_file;
  if (!stale_lines.contains(id) && !leaving_lines.contains(id) && !has_stale_start) return {};
  guard.unlock();
  const std::lock_guard saving(saving_mutex);
  Status gone = save_log_starts();
  if (gone) gone = write_checkpoints();
  if (gone) gone = files.sync_directory(options.path);
  guard.lock();
  if (!gone) stale_lines.insert(id);  // The files may have been replaced, but their names are not synced.
  return gone;
}

void LogDir::note_log_start(const PartitionCheckpoint& line) {
  const std::lock_guard guard(state_->checkpoints_mutex);
  const auto [found, added] = state_->checkpoints.try_emplace(line.id);
  State::Entry& known = found->second;
  known.noted_in_round = state_->round;
  if (added || known.topic_id != line.topic_id) {
    if (replace_checkpoint(known, line)) ++state_->starts_version;
  } else if (line.log_start_offset > known.log_start_offset) {
    known.log_start_offset = line.log_start_offset;
    ++state_->starts_version;
  }
}

uint64_t LogDir::log_starts_version() const {
  const std::lock_guard guard(state_->checkpoints_mutex);
  return state_->starts_version;
}

std::string LogDir::format_log_starts() const { return state_->format_log_starts(); }

// Log starts of 0 are omitted, as in Apache Kafka.
std::string LogDir::State::format_log_starts() {
  std::vector<OffsetCheckpointEntry> entries;
  for_each_checkpoint([&](const PartitionCheckpoint& line) {
    if (line.log_start_offset > 0) entries.push_back({line.id.topic, line.id.partition, line.log_start_offset});
  });
  return format_offset_checkpoint(entries);
}

Status LogDir::State::save_log_starts() {
  const std::lock_guard placing(starts_file_mutex);
  std::unique_lock guard(checkpoints_mutex);
  const uint64_t version = starts_version;
  if (starts_in_file == version) return {};
  guard.unlock();
  const Status saved = write_file_atomically(files, path(kLogStartOffsetCheckpoint), format_log_starts());
  if (saved) note_starts_in_file(version);
  return saved;
}

// Later changes do not prevent the rename, because a stream of DeleteRecords requests could otherwise starve it.
Result<bool> LogDir::place_log_starts(const std::string& file, uint64_t version) {
  const std::lock_guard placing(state_->starts_file_mutex);
  std::unique_lock guard(state_->checkpoints_mutex);
  if (state_->starts_in_file > version) return false;
  guard.unlock();
  const Status renamed = state_->files.rename(file, state_->path(kLogStartOffsetCheckpoint));
  if (!renamed) return std::unexpected(renamed.error());
  state_->note_starts_in_file(version);
  return true;
}

void LogDir::State::note_starts_in_file(uint64_t version) {
  std::map<TopicPartition, uint64_t> covered;  // It is destroyed after the mutex has been released.
  const std::lock_guard guard(checkpoints_mutex);
  starts_in_file = version;
  if (last_stale_version <= version) covered.swap(stale_starts);
}

}  // namespace pelton::storage
