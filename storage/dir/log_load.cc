#include "storage/dir/log_load.h"

#include <algorithm>
#include <optional>

#include "storage/dir/log_dir_state.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/recovery/loaded_log.h"
#include "storage/log/recovery/recovery.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

struct LogLoad::Loaded : LoadedLog {};

bool LogLoad::is_found(const LogDir& home, const TopicPartition& id) {
  return home.state_->topic_ids.contains(id.directory_name());
}

bool LogLoad::needs_recovery(const LogDir& home, const TopicPartition& id) {
  return !home.state_->clean || home.state_->left_offline.contains(id.directory_name());
}

std::unique_ptr<Log> LogLoad::defer(LogDir& home, ShardStorage& storage, LogObserver& observer,
                                    const TopicPartition& id, Uuid topic_id, const LogConfig& config, bool few_logs) {
  LogDir::State& state = *home.state_;
  const std::string name = id.directory_name();
  // After a failed sync, every log has to be written again before the record of that failure is dropped.
  if (state.sync_failed || state.unreadable.contains(name)) return nullptr;
  if (few_logs && state.clean && !state.presumed_topic_ids) return nullptr;
  // On a full disk, recovery needs the part of the reserve that is released only during startup.
  const bool needs_reserve = home.short_of_space() && needs_recovery(home, id);
  if (needs_reserve && stored_topic_id(state.files, state.path(name)) == topic_id) return nullptr;
  const Result<DirectorySync*> sync = storage.syncs->directory(home.path());
  if (!sync) return nullptr;
  state.open_marks(**sync);

  const PartitionCheckpoint checkpoint = home.checkpoint_of(id).value_or(PartitionCheckpoint{});
  const int64_t end = std::max(checkpoint.recovery_point, home.durable_offset(topic_id, id.partition));
  auto parts = std::make_unique<Log::Parts>(storage, observer, home.path(), name, topic_id, config);
  parts->home = &home;
  parts->sync.set_directory(*sync);
  parts->begin_offline(checkpoint.log_start_offset, end);
  parts->state.set_unopened(true);
  parts->sync.claim_only(checkpoint.recovery_point);
  parts->producers.set_idle_offset(checkpoint.idle_offset);
  // After a crash, compacted segments may be the old ones again.
  if (!needs_recovery(home, id)) parts->compaction.set_clean_end(checkpoint.clean_end);
  if ((*sync)->marks) parts->sync.keep_mark((*sync)->marks->reserve({topic_id, id.partition, end}));
  return std::make_unique<Log>(std::move(parts));
}

void LogLoad::write_marks(Log& unopened) {
  if (unopened.parts_->sync.mark()) unopened.parts_->sync.directory()->marks->flush();
}

void LogLoad::take_offline(Log& unopened, const TopicPartition& id) {
  unopened.parts_->state.set_unopened(false);
  unopened.parts_->compaction.set_clean_end(0);
  unopened.home()->exclude_from_clean_shutdown(id);
}

void LogLoad::leave_unopened(Log& unopened, const TopicPartition& id) {
  LogDir& home = *unopened.home();
  unopened.parts_->state.set_unopened(false);
  if (needs_recovery(home, id)) home.exclude_from_clean_shutdown(id);
  if (!home.clean_start()) home.state_->recovery_unfinished = true;
}

LogLoad::LogLoad(const Log& old, TopicPartition id, const LogConfig& config, int32_t max_leader_epoch)
    : home_(*old.home()),
      id_(std::move(id)),
      directory_(old.directory()),
      topic_id_(old.topic_id()),
      config_(config),
      max_leader_epoch_(max_leader_epoch),
      producer_budget_(old.parts_->producers.hand_over_budget(old.parts_->storage)),
      first_load_(old.unopened()),
      was_served_(!old.offline()),
      closed_cleanly_(first_load_ && !needs_recovery(home_, id_)),
      recovery_point_(old.recovery_point()),
      log_start_offset_(old.log_start_offset()),
      idle_offset_(old.producers().idle_offset()),
      durable_offset_(old.offline() ? old.next_offset() : old.synced_end().offset),
      // Consumers may have read everything that was written, so those offsets must not be assigned again.
      required_offset_(std::max(durable_offset_, old.written_end().offset)),
      tail_(copy_tail(*old.parts_)) {
  config_.segment_jitter_ms = 0;  // The random numbers belong to the shard, so finish() draws the jitter.
}

LogLoad::~LogLoad() = default;

void LogLoad::read(Workspace& workspace, uint64_t max_scan_bytes) {
  max_scan_bytes_ = max_scan_bytes;
  ShardStorage& scratch = workspace.storage_;
  scratch.producer_budget = producer_budget_;
  const uint64_t failed_syncs = scratch.files->failed_syncs();
  Result<void, LoadError> outcome = try_read(scratch);
  scratch.files->unsynced().forget(directory_);
  if (outcome) return;
  outcome.error().sync_failed = scratch.files->failed_syncs() != failed_syncs;
  fail(*scratch.files, std::move(outcome.error()));
}

Result<void, LoadError> LogLoad::try_read(ShardStorage& scratch) {
  FileSystem& files = *scratch.files;
  if (auto claimed = claim_partition_directory(files, directory_, topic_id_); !claimed) return claimed;
  unchanged_ = first_load_ && !closed_cleanly_ && looks_unchanged(files);
  auto parts = load_parts(scratch, closed_cleanly_ || unchanged_);
  // Modification times can mislead, for example after the clock was set back.
  if (parts && unchanged_ && (*parts)->offsets.next() != durable_offset_) {
    unchanged_ = false;
    parts->reset();
    parts = load_parts(scratch, /*clean=*/false);
  }
  if (!parts) return std::unexpected(std::move(parts.error()));
  // The shard's segment takes its index entries from the files.
  if (Status finished = (*parts)->active().finish(); !finished) {
    return std::unexpected(LoadError{.text = sentence(directory_, finished.error()), .cause = finished.error()});
  }
  keep(**parts);
  return {};
}

Result<std::unique_ptr<Log::Parts>, LoadError> LogLoad::load_parts(ShardStorage& scratch, bool clean) {
  static LoadObserver observer;
  auto parts = std::make_unique<Log::Parts>(scratch, observer, home_.path(), id_.directory_name(), topic_id_, config_);
  parts->home = &home_;
  parts->producers.set_idle_offset(idle_offset_);
  const LoadOptions options{.claims = {.clean = clean,
                                       .recovery_point = recovery_point_,
                                       .log_start_offset = log_start_offset_,
                                       .durable_offset = required_offset_,
                                       .sync_failed = home_.state_->sync_failed,
                                       .clean_end = home_.checkpoint_of(id_).value_or(PartitionCheckpoint{}).clean_end,
                                       .at_startup = first_load_,
                                       .was_served = was_served_},
                            .leftovers = &leftovers_,
                            .tail = tail_ ? &*tail_ : nullptr,
                            .findings = &findings_,
                            .max_leader_epoch = max_leader_epoch_,
                            .max_scan_bytes = closed_cleanly_ ? UINT64_MAX : max_scan_bytes_};
  if (auto loaded = load_log_parts(*parts, options); !loaded) {
    return std::unexpected(LoadError{.text = std::move(loaded.error()), .cause = parts->state.failure()});
  }
  return parts;
}

bool LogLoad::looks_unchanged(FileSystem& files) const {
  const LogDir::State& state = *home_.state_;
  if (!state.last_clean_shutdown_ms || state.left_offline.contains(id_.directory_name())) return false;
  auto is_older = [&](const std::string& path) {
    return files.modified_ms(path).value_or(INT64_MAX) < *state.last_clean_shutdown_ms;
  };
  if (recovery_point_ != durable_offset_ || !is_older(directory_)) return false;
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory_);
  if (!entries) return false;
  const std::string snapshot = segment_file_name(durable_offset_, kSnapshotSuffix);
  const bool has_snapshot = std::ranges::find(*entries, snapshot, &DirectoryEntry::name) != entries->end();
  return (has_snapshot || durable_offset_ == 0) &&
         std::ranges::all_of(*entries, [&](const auto& entry) { return is_older(directory_ + "/" + entry.name); });
}

void LogLoad::keep(Log::Parts& parts) {
  // Partition::attach looks this position up, and should find the batch in the page cache.
  (void)LogReader(parts).first_unstable(0);
  const bool clean = closed_cleanly_ || unchanged_;
  to_sync_ =
      paths_to_settle(parts, {.clean = clean, .recovery_point = recovery_point_, .durable_offset = durable_offset_});
  loaded_ = std::make_unique<Loaded>();
  loaded_->take_from(parts);
}

void LogLoad::sync(FileSystem& files) {
  if (!loaded_) return;
  // Someone else has put the files of a reloaded partition in place, so any of them may be unsynced.
  auto synced = first_load_ ? sync_listed_paths(files, to_sync_) : sync_partition(files, directory_, home_.path());
  if (synced) return;
  const SysError cause = synced.error().error;
  fail(files, {.text = sentence(directory_, cause), .cause = cause, .sync_failed = synced.error().sync_failed});
}

void LogLoad::fail(FileSystem& files, LoadError error) {
  loaded_.reset();
  error_ = std::move(error);
  if (!too_long()) fingerprint_ = fingerprint_partition(files, directory_);
}

Result<std::unique_ptr<Log>, LoadError> LogLoad::finish(Log& old) {
  Log::Parts& before = *old.parts_;
  ShardStorage& storage = before.storage;
  const Result<DirectorySync*> sync = storage.syncs->directory(home_.path());
  if (!sync) return std::unexpected(LoadError{.text = sentence(home_.path(), sync.error()), .cause = sync.error()});
  home_.state_->open_marks(**sync);
  if (!loaded_) {
    if (error_.sync_failed && (*sync)->marks) (*sync)->marks->note_failed_sync();
    return std::unexpected(error_);
  }

  auto parts = std::make_unique<Log::Parts>(storage, before.observer, home_.path(), id_.directory_name(), topic_id_,
                                            before.config);
  parts->home = &home_;
  parts->sync.set_directory(*sync);
  loaded_->move_into(*parts);
  // A periodic checkpoint may have repeated a log start that the load has corrected (tier_marker.h).
  if (const int64_t start = parts->offsets.start(); start < log_start_offset_) {
    parts->home->lower_checkpoints(id_.directory_name(), {INT64_MAX, start, INT64_MAX});
  }
  if (closed_cleanly_) parts->compaction.set_clean_end(std::min(before.compaction.clean_end(), parts->offsets.next()));
  parts->sync.keep_mark(before.sync.take_mark());
  if (!parts->sync.mark()) parts->add_mark(id_.partition, durable_offset_);
  if (!leftovers_.empty()) storage.deletions->delete_files(std::move(leftovers_), 0, *sync);
  return std::make_unique<Log>(std::move(parts), std::move(findings_));
}

}  // namespace pelton::storage
