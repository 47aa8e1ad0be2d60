#include "storage/dir/log_dir.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "storage/dir/log_dir_state.h"
#include "storage/file/disk_scheduler.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/file/tail_reserve.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/recovery/recovery.h"
#include "storage/log/write/log_creation.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

constexpr int64_t kNoBrokerEpoch = -1;

std::unexpected<LoadError> load_failure(const std::string& path, SysError error) {
  return std::unexpected(LoadError{.text = sentence(path, error), .cause = error});
}

// The same bytes in the same place: whatever a power loss leaves of that is not worse than before.
Status write_again(FileSystem& files, const std::string& path) {
  Result<std::string> text = read_file(files, path, kMaxSmallFileBytes);
  if (!text) return std::unexpected(text.error());
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  iovec piece{text->data(), text->size()};
  return files.pwritev(file->fd(), &piece, 1, 0);
}

}  // namespace

std::vector<SyncPath> paths_to_settle(Log::Parts& log, const LogClaims& load) {
  UnsyncedFiles& unsynced = log.storage.files->unsynced();
  if (!load.clean) unsynced.add({.path = *log.directory, .is_directory = true});
  std::vector<SyncPath> changed = unsynced.take(*log.directory);
  std::vector<SyncPath> paths;
  if (changed.empty()) return paths;
  for (size_t i = log.segments.index_of(load.recovery_point); i < log.segments.size(); ++i)
    paths.push_back({.path = log.segments[i].path(kLogSuffix)});
  if (load.durable_offset == 0 || load.sync_failed) paths.push_back({.path = log.path(kPartitionMetadata)});
  const std::string can_wait[] = {log.active().path(kOffsetIndexSuffix), log.active().path(kTimeIndexSuffix),
                                  log.active().path(kTransactionIndexSuffix), log.path(kLeaderEpochCheckpoint)};
  for (SyncPath& each : changed) {
    if (std::ranges::find(can_wait, each.path) != std::end(can_wait)) {
      unsynced.add(each);
    } else {
      paths.push_back(std::move(each));
    }
  }
  return paths;
}

LogDir::LogDir(std::unique_ptr<State> state) : state_(std::move(state)) {}
LogDir::~LogDir() = default;

Result<std::unique_ptr<LogDir>, LogDirFault> LogDir::open(Io& io, const LogDirOptions& options) {
  auto state = std::make_unique<State>(io, options);
  if (auto opened = state->open(); !opened) {
    return std::unexpected(LogDirFault{std::move(opened.error()), /*of_disk=*/!state->refused});
  }
  state->shared_sync = std::make_shared<SharedSync>(state->options.path,
                                                    io.files().open_file_system_sync(state->path(kMetaPropertiesFile)));
  std::unique_ptr<LogDir> directory(new LogDir(std::move(state)));
  const uint64_t device = io.files().space(directory->path()).value_or(FileSystemSpace{}).device;
  directory->scheduler = std::make_shared<DiskScheduler>(directory->path(), device, io.has_real_time() ? nullptr : &io);
  directory->scheduler->set_flush_file(directory->state_->path(kMetaPropertiesFile));
  directory->tail_reserve = std::make_shared<TailReserve>(directory->path(), std::string(kReservePrefix) + "tails");
  directory->tail_reserve->remove(io.files());  // After a crash, the replay of the journals needs that space.
  return directory;
}

const DiskHealth& LogDir::health() const { return *state_->health; }
const std::string& LogDir::path() const { return state_->options.path; }
const std::string& LogDir::cluster_id() const { return state_->properties.cluster_id; }
int32_t LogDir::node_id() const { return state_->properties.node_id; }
Uuid LogDir::directory_id() const { return state_->properties.directory_id; }
bool LogDir::clean_start() const { return state_->clean; }
bool LogDir::clean_start_of_every_log() const { return state_->clean && state_->left_offline.empty(); }
bool LogDir::offline() const { return state_->offline.load(std::memory_order_acquire); }
bool LogDir::take_offline() { return !state_->offline.exchange(true); }
bool LogDir::short_of_space() const { return state_->short_of_space.load(); }
void LogDir::set_short_of_space(bool is_short) { state_->short_of_space.store(is_short); }

void LogDir::exclude_from_clean_shutdown(const TopicPartition& id) {
  std::lock_guard guard(state_->checkpoints_mutex);
  state_->offline_logs.insert(id.directory_name());
}

void LogDir::sync_later(std::vector<SyncPath> paths) {
  std::lock_guard guard(pending_mutex_);
  std::ranges::move(paths, std::back_inserter(pending_));
}

// Syncs the pending paths, the durable marks and the log directory itself.
Status LogDir::sync_pending(bool shared) {
  Result<std::vector<DirectoryEntry>> entries = state_->files.list(path());
  if (!entries) return std::unexpected(entries.error());
  sync_later(checkpoint_paths());
  std::unique_lock guard(pending_mutex_);
  std::vector<SyncPath> paths = std::exchange(pending_, {});
  guard.unlock();
  for (const DirectoryEntry& entry : *entries) {
    if (!entry.is_directory && entry.name.starts_with(kDurableMarks)) paths.push_back({state_->path(entry.name)});
  }
  if (shared) state_->shared_sync->sync({&paths, 1});
  Status synced = state_->files.sync_paths(paths);
  if (!synced) state_->note_failed_sync();
  return synced;
}

const std::vector<FoundPartition>& LogDir::partitions() const { return state_->partitions; }
std::vector<std::string> LogDir::take_leftovers() { return std::exchange(state_->leftovers, {}); }

Result<std::unique_ptr<Log>> LogDir::create_log(ShardStorage& storage, LogObserver& observer,
                                                const TopicPartition& id, Uuid topic_id,
                                                const LogConfig& config, MakeFiles when) {
  std::string name = id.directory_name();
  if (Status gone = state_->forget_earlier(id); !gone) return std::unexpected(gone.error());
  Result<DirectorySync*> sync = storage.syncs->directory(state_->options.path);
  if (!sync) return std::unexpected(sync.error());
  state_->open_marks(**sync);
  auto parts = std::make_unique<Log::Parts>(storage, observer, state_->options.path, name, topic_id, config);
  parts->home = this;
  parts->sync.set_directory(*sync);
  parts->sync.note_new_directory();
  parts->access.begin(Activity::kCreation);
  parts->unmade = id;
  parts->begin_empty(0);
  parts->draw_roll_jitter();
  if (when == MakeFiles::kOnRequest) return std::make_unique<Log>(std::move(parts));
  // A disk that has stalled would block the shard even in exists(). The worker finds what is in the way instead.
  const bool stalled = (*sync)->watch->has_stopped(patience::kPromptly, storage.loop.now_ns());
  if (stalled || (when == MakeFiles::kLater && !parts->files.exists(*parts->directory))) {
    storage.creations->make_later(*parts);
  } else if (Status made = parts->make_files(); !made) {
    return std::unexpected(made.error());
  }
  return std::make_unique<Log>(std::move(parts));
}

Status LogDir::make_directory(FileSystem& files, const TopicPartition& id, Uuid topic_id, Uuid unique) {
  std::string directory = state_->path(id.directory_name());
  // An earlier partition of that name, or what a creation left that never ended.
  Status cleared = files.exists(directory) ? state_->clear_unfinished(directory) : Status();
  if (!cleared && cleared.error().code == EEXIST) cleared = state_->set_earlier_aside(id, topic_id, unique);
  return cleared ? files.make_directory(directory) : cleared;
}

Result<std::unique_ptr<Log>, LoadError> LogDir::load_log(ShardStorage& storage, LogObserver& observer,
                                                         const TopicPartition& id, const LogConfig& config,
                                                         const Log* replaced, int32_t max_leader_epoch) {
  std::string name = id.directory_name();
  if (auto unknown = state_->unreadable.find(name); unknown != state_->unreadable.end() && replaced == nullptr)
    return load_failure(state_->path(name) + "/" + kPartitionMetadata, unknown->second);
  auto found = state_->topic_ids.find(name);
  Uuid topic_id = found == state_->topic_ids.end() ? Uuid{} : found->second;
  if (replaced != nullptr) topic_id = replaced->topic_id();
  auto parts =
      std::make_unique<Log::Parts>(storage, observer, state_->options.path, name, topic_id, config);
  parts->home = this;
  Result<DirectorySync*> sync = storage.syncs->directory(state_->options.path);
  if (!sync) return load_failure(state_->options.path, sync.error());
  state_->open_marks(**sync);
  parts->sync.set_directory(*sync);
  PartitionCheckpoint checkpoint = checkpoint_of(id).value_or(PartitionCheckpoint{});
  int64_t durable = std::max(checkpoint.recovery_point, durable_offset(topic_id, id.partition));
  bool clean = state_->clean && !state_->left_offline.contains(name);
  if (replaced != nullptr) {
    clean = false;
    checkpoint.recovery_point = replaced->recovery_point();
    checkpoint.log_start_offset = replaced->log_start_offset();
    durable = replaced->offline() ? replaced->next_offset() : replaced->synced_end().offset;
  }
  // Consumers may have read everything that was written, so those offsets must not be assigned again.
  int64_t required = replaced != nullptr ? std::max(durable, replaced->written_end().offset) : durable;
  LoadOptions load{{clean, checkpoint.recovery_point, checkpoint.log_start_offset, required, state_->sync_failed}};
  LoadFindings findings;
  load.findings = &findings;
  load.claims.clean_end = checkpoint.clean_end;
  parts->producers.set_idle_offset(checkpoint.idle_offset);
  load.max_leader_epoch = max_leader_epoch;
  load.claims.at_startup = replaced == nullptr;
  load.claims.was_served = replaced != nullptr && !replaced->offline();
  if (!clean) state_->unsettled = true;
  // Whose partition it is has to be on disk too: without that its records are a stray's.
  if (state_->sync_failed && !topic_id.is_zero()) {
    std::string metadata = state_->path(name) + "/" + kPartitionMetadata;
    Status wrote = write_again(state_->files, metadata);
    if (!wrote) return load_failure(metadata, wrote.error());
  }
  uint64_t failed_syncs = storage.files->failed_syncs();
  if (auto loaded = load_log_parts(*parts, load); !loaded) {
    bool sync_failed = storage.files->failed_syncs() != failed_syncs;
    if (sync_failed && (*sync)->marks) (*sync)->marks->note_failed_sync();
    return std::unexpected(
        LoadError{.text = loaded.error(), .cause = parts->state.failure(), .sync_failed = sync_failed});
  }
  if (std::vector<SyncPath> paths = paths_to_settle(*parts, load.claims); !paths.empty()) {
    sync_later(std::move(paths));
    state_->unsettled = true;
  }
  // After any other stop new segments may be the old ones again.
  if (clean) parts->compaction.set_clean_end(std::min(checkpoint.clean_end, parts->offsets.next()));
  // After any other stop than a clean one the end may be in the page cache only; a sync will tell.
  parts->add_mark(id.partition, clean ? parts->sync.end().offset : std::min(durable, parts->offsets.next()));
  return std::make_unique<Log>(std::move(parts), std::move(findings));
}

std::unique_ptr<Log> LogDir::offline_log(ShardStorage& storage, LogObserver& observer,
                                         const TopicPartition& id, Uuid topic_id,
                                         const LogConfig& config) {
  auto parts = std::make_unique<Log::Parts>(storage, observer, state_->options.path, id.directory_name(),
                                            topic_id, config);
  parts->home = this;
  exclude_from_clean_shutdown(id);
  PartitionCheckpoint checkpoint = checkpoint_of(id).value_or(PartitionCheckpoint{});
  int64_t end = std::max(checkpoint.recovery_point, durable_offset(topic_id, id.partition));
  parts->begin_offline(checkpoint.log_start_offset, end);
  // The next start has to know as much as this one.
  if (Result<DirectorySync*> sync = storage.syncs->directory(state_->options.path)) {
    state_->open_marks(**sync);
    parts->sync.set_directory(*sync);
    parts->add_mark(id.partition, end);
    if (state_->sync_failed && parts->sync.directory()->marks) parts->sync.directory()->marks->note_failed_sync();
  }
  parts->sync.claim_only(checkpoint.recovery_point);
  return std::make_unique<Log>(std::move(parts));
}

int64_t LogDir::durable_offset(Uuid topic_id, int32_t partition) const {
  auto found = state_->durable_offsets.find(mark_name(topic_id, partition));
  return found == state_->durable_offsets.end() ? 0 : found->second;
}

void LogDir::continue_replay(std::shared_ptr<JournalReplay> replay) {
  unfinished_replay = std::move(replay);
  if (!unfinished_replay) return;
  for (const DurableMark& mark : unfinished_replay->marks(path())) {
    int64_t& offset = state_->durable_offsets[mark_name(mark.topic_id, mark.partition)];
    offset = std::max(offset, mark.offset);
  }
}

void LogDir::all_loaded() {
  const bool needed = state_->needs_old_marks();
  std::unique_lock guard(state_->checkpoints_mutex);
  std::ranges::move(std::exchange(state_->old_marks, {}), std::back_inserter(state_->kept_marks));
  guard.unlock();
  if (!needed) state_->drop_kept_marks();
}

void LogDir::delete_log(ShardStorage& storage, std::unique_ptr<Log> log, const TopicPartition& id) {
  if (!log->has_files()) {
    std::string path = log->directory();
    log.reset();  // It queues the removal of any files that a worker is creating.
    return storage.deletions->await_queued_work(path);
  }
  LogDeletion::Unrenamed directory{.path = log->directory(),
                                   .to = state_->path(deleted_directory_name(id, random_uuid(storage.loop.io()))),
                                   .topic_id = log->topic_id(),
                                   .delay_ms = log->file_delete_delay_ms(),
                                   .bytes = log->size_bytes(),
                                   .retries = !offline()};  // What a failed disk keeps is a stray at the next start.
  log.reset();
  storage.files->unsynced().forget(directory.path);
  {
    std::lock_guard guard(state_->checkpoints_mutex);
    state_->offline_logs.erase(id.directory_name());
  }
  storage.deletions->delete_partition(std::move(directory));
}

Status LogDir::set_aside(const TopicPartition& id) {
  std::string name = id.directory_name();
  std::string to = state_->path(stray_directory_name(id, random_uuid(state_->io)));
  Status renamed = state_->files.rename(state_->path(name), to);
  // Gone from what was found, whatever its name is now: a topic of that name and another id gets a new directory.
  state_->take_out(id);
  state_->unsettled = true;
  // The next forget() or create_log() rewrites the files, once for all strays.
  std::lock_guard guard(state_->checkpoints_mutex);
  if (const auto line = state_->checkpoints.extract(id)) {
    state_->note_gone(line.mapped());
    state_->lines_unsaved = true;
  }
  return renamed;
}

bool LogDir::discard_unfinished(const FoundPartition& found) {
  std::string name = found.id.directory_name();
  if (!found.topic_id.is_zero() || !state_->clear_unfinished(state_->path(name))) return false;
  // The log may be created in another log directory. If the empty directory survives, the next startup removes it.
  (void)state_->files.remove_directory(state_->path(name));
  state_->take_out(found.id);
  return true;
}

Status LogDir::settle() {
  const bool changed = state_->unsettled.exchange(false);
  // The new marks have to be durable before all_loaded() removes the old ones.
  if (!changed && state_->old_marks.empty()) return {};
  if (Status saved = changed ? state_->save_log_starts() : Status(); !saved) return saved;
  // Only a file's own sync is sure to report a writeback error from before this process started.
  return sync_pending(/*shared=*/false);
}

Status LogDir::mark_clean_shutdown(int64_t broker_epoch) {
  tail_reserve->remove(state_->files);
  std::string text;
  {
    std::lock_guard guard(state_->checkpoints_mutex);
    bool complete = state_->offline_logs.empty() && !state_->has_incomplete_replica;
    text = format_clean_shutdown(complete ? broker_epoch : kNoBrokerEpoch, state_->offline_logs);
  }
  if (Status saved = state_->save_log_starts(); !saved) return saved;
  // The marker vouches for the indexes, snapshots and checkpoints of all partitions.
  if (Status synced = sync_pending(/*shared=*/true); !synced) return synced;
  // Apache Kafka ignores the list in the marker, and would open an unrecovered log without checking it.
  const char* name = state_->recovery_unfinished ? kLastCleanShutdown : kCleanShutdownMarker;
  return write_file_atomically(state_->files, state_->path(name), text);
}

}  // namespace pelton::storage
