// The log directory's part of a truncation: no checkpoint may promise records that are about to be removed.
#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "storage/dir/log_dir_state.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"

namespace pelton::storage {

void LogDir::lower_checkpoints(const std::string& name, const CheckpointLimits& limits) {
  const auto lower = [](int64_t& value, int64_t limit) { return std::exchange(value, std::min(value, limit)) > limit; };
  const std::optional<TopicPartition> id = parse_partition_directory(name);
  if (!id) return;
  const std::lock_guard lowering(state_->lowering_mutex);
  const std::lock_guard guard(state_->checkpoints_mutex);
  const auto found = state_->checkpoints.find(*id);
  if (found == state_->checkpoints.end()) return;
  PartitionCheckpoint& entry = found->second;
  state_->lines_unsaved |= lower(entry.recovery_point, limits.recovery_point);
  state_->lines_unsaved |= lower(entry.high_watermark, limits.end_offset);
  state_->lines_unsaved |= lower(entry.clean_end, limits.end_offset);
  state_->lines_unsaved |= lower(entry.idle_offset, limits.end_offset);
  if (lower(entry.log_start_offset, limits.log_start_offset)) state_->note_stale_start(*id);
}

Status LogDir::sync_checkpoints() {
  const std::lock_guard lowering(state_->lowering_mutex);
  if (const Status saved = save_checkpoints(); !saved) return saved;
  std::unique_lock guard(state_->checkpoints_mutex);
  const bool has_stale_starts = state_->last_stale_version > state_->starts_in_file;
  guard.unlock();
  state_->drop_kept_marks();
  // A periodic checkpoint does not sync its renames, so the disk may hold higher entries even if nothing has changed.
  if (const Status synced = sync_once(state_->files, {.path = path(), .is_directory = true}); !synced) {
    guard.lock();
    state_->lines_unsaved = true;  // The next call must write new files instead of repeating this sync.
    return synced;
  }
  if (!has_stale_starts) return {};
  // The log starts come last. Only a recovery from the lowered recovery point finds the epochs below an old start.
  const Status saved = state_->save_log_starts();
  return saved ? sync_once(state_->files, {.path = path(), .is_directory = true}) : saved;
}

}  // namespace pelton::storage
