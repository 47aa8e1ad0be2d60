// LogDir::State: opening and formatting a data directory, its checkpoints.
#include <algorithm>
#include <cstring>
#include <mutex>
#include <unordered_set>
#include <utility>

#include <fmt/format.h>

#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/dir/log_dir_state.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/log/write/sync_queue.h"
#include "storage/producer/producer_budget.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

using Failure = std::unexpected<std::string>;

Failure open_failure(const std::string& path, SysError error) {
  std::string text = sentence(path, error);
  if (error.code == EROFS) text += "; check the mount, and under systemd add the directory to ReadWritePaths=";
  if (error.code == EACCES)
    text += "; make the broker's user the owner of the directory and its files, and under systemd keep it out of /home";
  return Failure(std::move(text));
}

// The directory and what is missing of its parents. Notes where names were added; formatting syncs them.
Status make_directories(FileSystem& files, const std::string& path, std::vector<std::string>& extended) {
  if (path.empty() || files.exists(path)) return {};
  size_t slash = path.find_last_not_of('/');
  slash = path.rfind('/', slash);
  std::string parent = slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
  if (Status made = make_directories(files, parent, extended); !made) return made;
  extended.push_back(std::move(parent));
  return files.make_directory(path);
}

// What a power loss may leave of a file that was renamed before its bytes were on the disk.
bool never_written(std::string_view text) {
  return text.empty() || text.find('\0') != std::string_view::npos;
}

// Returns the lines of a meta.properties that an operator writes by hand. Startup adds a directory.id.
std::string required_properties(const LogDirOptions& options) {
  return fmt::format("the lines version=1, node.id={} and cluster.id={}", options.node_id,
                     options.cluster_id.empty() ? "<the id that earlier startups logged>" : options.cluster_id);
}

// What the file holds is not known: it must not count as missing or damaged, which has its own remedies.
bool is_unreadable(const Result<std::string>& text) {
  return !text && text.error().code != ENOENT && text.error().code != EFBIG;
}

}  // namespace

std::string mark_name(Uuid topic_id, int32_t partition) {
  return topic_id.to_string() + "-" + std::to_string(partition);
}

Result<void, std::string> LogDir::State::open() {
  if (Status made = make_directories(files, options.path, extended); !made) {
    return open_failure(options.path, made.error());
  }
  if (auto locked = take_lock(); !locked) return locked;
  Result<std::vector<DirectoryEntry>> entries = files.list(options.path);
  if (!entries) return open_failure(options.path, entries.error());
  if (auto read = read_marks(*entries); !read) return read;
  scan(*entries);
  options.expected_topic_id = nullptr;
  if (auto loaded = load_properties(); !loaded) return loaded;
  if (auto read = read_checkpoints(); !read) return read;
  read_marker();
  if (Status removed = options.keep_marker ? Status() : remove_marker(); !removed) {
    return open_failure(path(kCleanShutdownMarker), removed.error());
  }
  if (sync_failed) clean = false;
  unsettled = !clean;
  return {};
}

Result<void, std::string> LogDir::State::take_lock() {
  // The lock on the directory itself still holds after a cleaning job has removed the lock file. Some file systems,
  // such as NFS, cannot lock a directory.
  Result<FileFd> whole = files.lock(options.path);
  if (!whole && whole.error().code == EWOULDBLOCK) return refuse(directory_in_use(options.path));
  directory_lock = whole.value_or(-1);
  Result<FileFd> fd = files.lock(path(kLockFile));
  if (fd) {
    lock = *fd;
    return {};
  }
  if (fd.error().code == EWOULDBLOCK) return refuse(directory_in_use(options.path));
  return open_failure(path(kLockFile), fd.error());
}

// A mark shows that the partition was created in this log directory. A power loss can leave the directory of an earlier
// topic in its place, unless the log has been synced since, as a mark above 0 or a clean shutdown shows.
Uuid LogDir::State::presumed_topic_id(const TopicPartition& id, bool has_marker) const {
  if (!options.expected_topic_id || sync_failed) return {};
  Uuid expected = options.expected_topic_id(id.topic);
  auto mark = durable_offsets.find(mark_name(expected, id.partition));
  return mark != durable_offsets.end() && (mark->second > 0 || has_marker) ? expected : Uuid{};
}

// Reading a file of every partition would take seconds when their inodes are not cached.
void LogDir::State::scan(const std::vector<DirectoryEntry>& entries) {
  bool has_marker = options.expected_topic_id && files.exists(path(kCleanShutdownMarker));
  for (const DirectoryEntry& entry : entries) {
    if (!entry.is_directory) continue;
    if (is_deleted_directory(entry.name)) {
      leftovers.push_back(path(entry.name));
      continue;
    }
    if (parse_future_directory(entry.name)) futures.push_back(entry.name);
    if (parse_stray_directory(entry.name)) strays.push_back(entry.name);
    std::optional<TopicPartition> id = parse_partition_directory(entry.name);
    if (!id) continue;
    FoundPartition found{std::move(*id), {}};
    found.topic_id = presumed_topic_id(found.id, has_marker);
    if (!found.topic_id.is_zero()) {
      presumed_topic_ids = true;
      topic_ids[entry.name] = found.topic_id;
      partitions.push_back(std::move(found));
      continue;
    }
    std::string metadata = path(entry.name) + "/" + kPartitionMetadata;
    Result<std::string> text = read_file(files, metadata, kMaxSmallFileBytes);
    if (!text && entry.name != kMetadataLog && holds_only_foreign_files(files, path(entry.name))) {
      // The operator has created it to accept the loss of the partition's directory.
      if (files.exists(path(entry.name) + "/" + kAcceptLossMarker)) continue;
      log_warn("{} is named like a partition but has no partition files, so it is ignored; move it out of the log "
               "directory",
               printable(path(entry.name)));
      continue;
    }
    if (text) found.topic_id = parse_partition_metadata(*text).value_or(Uuid{});
    if (is_unreadable(text)) {
      found.unreadable = true;
      unreadable.emplace(entry.name, text.error());
    }
    topic_ids[entry.name] = found.topic_id;
    partitions.push_back(std::move(found));
  }
}

Result<void, std::string> LogDir::State::load_properties() {
  std::string file = path(kMetaPropertiesFile);
  Result<std::string> text = read_file(files, file, kMaxSmallFileBytes);
  if (!text) {
    if (text.error().code != ENOENT) return open_failure(file, text.error());
    return format();
  }
  // Formatting ends with a sync before anything else is made here: nobody was told of this cluster.
  if (never_written(*text) && partitions.empty()) return format();
  Result<MetaProperties, std::string> parsed = parse_meta_properties(*text);
  if (!parsed) {
    return Failure(fmt::format("{}: {}; restore the file, or correct it so that it has {}", file,
                               text->empty() ? "the file is empty, but the directory holds partitions" : parsed.error(),
                               required_properties(options)));
  }
  properties = *parsed;
  if (auto owned = check_owner(file, properties, options); !owned) return refuse(owned.error());
  if (!properties.directory_id.is_zero()) return {};
  properties.directory_id = random_uuid(io);
  Status wrote = write_file_atomically(files, file, format_meta_properties(properties));
  if (!wrote) return open_failure(file, wrote.error());
  return {};
}

Result<void, std::string> LogDir::State::format() {
  std::string file = path(kMetaPropertiesFile);
  if (!partitions.empty()) {
    return refuse(fmt::format("{}: {} is missing, but the directory holds partitions such as {}; restore "
                              "the file, or create it with {}",
                              options.path, kMetaPropertiesFile,
                              partitions.front().id.directory_name(), required_properties(options)));
  }
  properties.node_id = options.node_id;
  properties.cluster_id =
      options.cluster_id.empty() ? random_uuid(io).to_string() : options.cluster_id;
  properties.directory_id = random_uuid(io);
  Status wrote = write_first_properties(file);
  if (!wrote) {
    (void)files.unlink(file);  // what a sync that failed left looks whole
    return open_failure(file, wrote.error());
  }
  // Nothing to recover.
  clean = true;
  return {};
}

// Renamed before the first sync: a journal then has everything in one commit, and the other syncs find nothing
// left to do. Not a sync of the file system, which may hold much of others.
Status LogDir::State::write_first_properties(const std::string& path) {
  if (Status wrote = replace_file_unsynced(files, path, format_meta_properties(properties)); !wrote) return wrote;
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  if (Status synced = files.sync(file->fd()); !synced) return synced;
  if (Status synced = files.sync_directory(options.path); !synced) return synced;
  for (const std::string& parent : extended) {
    if (Status synced = files.sync_directory(parent); !synced) return synced;
  }
  return {};
}

void LogDir::State::read_marker() {
  if (!files.exists(path(kCleanShutdownMarker))) return read_last_clean_shutdown();
  Result<std::string> text = read_file(files, path(kCleanShutdownMarker), kMaxCheckpointBytes);
  // Without its text nobody knows for which partitions it does not speak.
  if (!text) return;
  left_offline = parse_clean_shutdown(*text);
  clean = true;
}

Status LogDir::State::remove_marker() {
  std::string marker = path(kCleanShutdownMarker);
  if (!files.exists(marker)) return {};
  // The new name may not fit on a full disk. An older file of that name is still true.
  Status removed = clean ? files.rename(marker, path(kLastCleanShutdown)) : sys_error(EIO);
  if (!removed) removed = files.unlink(marker);
  return removed ? files.sync_directory(options.path) : removed;
}

Status LogDir::remove_marker() { return state_->remove_marker(); }

Status LogDir::renew_id() {
  MetaProperties renewed = state_->properties;
  renewed.directory_id = random_uuid(state_->io);
  Status wrote =
      write_file_atomically(state_->files, state_->path(kMetaPropertiesFile), format_meta_properties(renewed));
  if (wrote) state_->properties.directory_id = renewed.directory_id;
  return wrote;
}

// Without this file every log is recovered, so an error is ignored.
void LogDir::State::read_last_clean_shutdown() {
  Result<std::string> text = read_file(files, path(kLastCleanShutdown), kMaxCheckpointBytes);
  Result<int64_t> modified = files.modified_ms(path(kLastCleanShutdown));
  if (!text || !modified || never_written(*text)) return;
  left_offline = parse_clean_shutdown(*text);
  last_clean_shutdown_ms = *modified;
}

template <class Set>
Result<bool, std::string> LogDir::State::read_checkpoint(const char* name, std::string_view effect, Set set) {
  Result<std::string> text = read_file(files, path(name), kMaxCheckpointBytes);
  if (is_unreadable(text)) return open_failure(path(name), text.error());
  const std::string_view file = name;
  // Apache Kafka creates these files empty, and fills the cleaner's only after a compaction.
  if (text && text->empty() && file != kCleanerCheckpoint) {
    log_warn("{} is empty, so its entries may have been lost. For every partition, {}", path(name), effect);
  }
  if (text ? text->empty() : text.error().code == ENOENT) return false;
  auto entries = text ? parse_offset_checkpoint(*text) : std::nullopt;
  bool damaged = !entries;
  if (damaged) {
    // A compacted offset that is too high would let compaction drop a tombstone before the records that it deletes.
    // Such an idle offset would let a replay forget recent producers.
    bool salvage = text && file != kCleanerCheckpoint && file != kIdleOffsetCheckpoint;
    entries = salvage_offset_checkpoint(salvage ? *text : std::string_view());
    log_warn("{} is damaged and will be rewritten; {} of its entries are used. For any other partition, {}", path(name),
             entries->size(), effect);
  }
  for (OffsetCheckpointEntry& entry : *entries) {
    TopicPartition id{std::move(entry.topic), entry.partition};
    PartitionCheckpoint& checkpoint = checkpoints[id];
    checkpoint.id = std::move(id);
    set(checkpoint, std::max<int64_t>(entry.offset, 0));
  }
  return damaged;
}

// An entry that is missing or damaged counts as 0: more is recovered than needed.
Result<void, std::string> LogDir::State::read_checkpoints() {
  auto read = read_checkpoint(kRecoveryPointCheckpoint,
                              "recovery scans the whole log and truncates it at damage that no durable mark covers",
                              [](PartitionCheckpoint& line, int64_t offset) { line.recovery_point = offset; });
  if (!read) return Failure(read.error());
  read = read_checkpoint(kHighWatermarkCheckpoint,
                         "the high watermark is the end of the log, or in a cluster what the replicas confirm",
                         [](PartitionCheckpoint& line, int64_t offset) { line.high_watermark = offset; });
  if (!read) return Failure(read.error());
  read = read_checkpoint(kCleanerCheckpoint, "compaction starts again at the beginning of the log",
                         [](PartitionCheckpoint& line, int64_t offset) { line.clean_end = offset; });
  if (!read) return Failure(read.error());
  read = read_checkpoint(kCaughtUpCheckpoint, "the time of the last write to the log is used instead",
                         [](PartitionCheckpoint& line, int64_t ms) { line.caught_up_ms = ms; });
  if (!read) return Failure(read.error());
  // Other releases ignore this file. A truncation or a deletion leaves a lower high watermark.
  // Both files are written together, so a much older one is from before a downgrade and may describe other records.
  const Result<int64_t> idle_ms = files.modified_ms(path(kIdleOffsetCheckpoint));
  const int64_t watermarks_ms = files.modified_ms(path(kHighWatermarkCheckpoint)).value_or(0);
  if (idle_ms && *idle_ms >= watermarks_ms - ProducerBudget::kRetryWindowMs) {
    read = read_checkpoint(
        kIdleOffsetCheckpoint, "all replayed producers count as recent",
        [](PartitionCheckpoint& line, int64_t offset) { line.idle_offset = std::min(offset, line.high_watermark); });
    if (!read) return Failure(read.error());
  }
  read = read_checkpoint(kLogStartOffsetCheckpoint,
                         "the log starts at its oldest segment, so deleted records may be readable again; repeat any "
                         "DeleteRecords request",
                         [](PartitionCheckpoint& line, int64_t offset) { line.log_start_offset = offset; });
  if (!read) return Failure(read.error());
  // This file is only written when its version differs, so a damaged one needs a new version.
  starts_version = *read ? 1 : 0;
  return {};
}

Result<void, std::string> LogDir::State::read_marks(const std::vector<DirectoryEntry>& entries) {
  for (const DirectoryEntry& entry : entries) {
    if (entry.is_directory || !entry.name.starts_with(kDurableMarks)) continue;
    std::string_view digits = std::string_view(entry.name).substr(std::strlen(kDurableMarks));
    if (auto number = parse_number<int32_t>(digits); number && *number >= 0 && *number < INT32_MAX) {
      next_marks = std::max(next_marks.load(), *number + 1);
    }
    old_marks.push_back(path(entry.name));
    Result<std::vector<DurableMark>> marks = DurableMarks::read(files, old_marks.back());
    if (!marks) return open_failure(old_marks.back(), marks.error());
    for (const DurableMark& mark : *marks) {
      if (mark.tells_failed_sync()) {
        sync_failed = true;
        continue;
      }
      int64_t& offset = durable_offsets[mark_name(mark.topic_id, mark.partition)];
      offset = std::max(offset, mark.offset);
    }
  }
  first_new_marks = next_marks;
  return {};
}

void LogDir::State::open_marks(DirectorySync& sync) {
  if (sync.health == nullptr) {
    sync.shared = shared_sync;
    sync.health = health;
    health->add(sync.watch);
  }
  if (sync.marks) return;
  auto marks = DurableMarks::create(files, path(kDurableMarks + std::to_string(next_marks++)));
  if (marks) sync.marks = std::move(*marks);
}

bool LogDir::State::needs_old_marks() {
  std::unordered_set<std::string> needed;
  for (const FoundPartition& found : partitions) {
    const auto mark = durable_offsets.find(mark_name(found.topic_id, found.id.partition));
    const std::lock_guard guard(checkpoints_mutex);
    const auto line = checkpoints.find(found.id);
    const int64_t recovery_point = line == checkpoints.end() ? 0 : line->second.recovery_point;
    if (mark != durable_offsets.end() && mark->second > recovery_point) needed.insert(mark->first);
  }
  for (int32_t number = first_new_marks; number < next_marks && !needed.empty(); ++number) {
    const auto marks = DurableMarks::read(files, path(kDurableMarks + std::to_string(number)));
    if (!marks) continue;
    for (const DurableMark& mark : *marks) needed.erase(mark_name(mark.topic_id, mark.partition));
  }
  return !needed.empty();
}

void LogDir::State::drop_kept_marks() {
  std::unique_lock guard(checkpoints_mutex);
  const std::vector<std::string> kept = kept_marks;
  guard.unlock();
  for (const std::string& file : kept) (void)files.unlink(file);
  // Another thread must not sync the directory before the files are gone, so it may repeat the unlinks until here.
  guard.lock();
  kept_marks.clear();
}

void LogDir::State::note_failed_sync() {
  auto marks = DurableMarks::create(files, path(kDurableMarks + std::to_string(next_marks++)));
  if (marks) (*marks)->note_failed_sync();
}

void LogDir::State::take_out(const TopicPartition& id) {
  std::erase_if(partitions, [&](const FoundPartition& found) { return found.id == id; });
  topic_ids.erase(id.directory_name());
}

// What a creation left that never ended: nothing in it was acknowledged. Records are not touched.
Status LogDir::State::clear_unfinished(const std::string& partition) {
  Result<std::vector<DirectoryEntry>> entries = files.list(partition);
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    std::string name = partition + "/" + entry.name;
    if (entry.is_directory || !is_partition_file(entry.name)) return sys_error(EEXIST);
    if (!entry.name.ends_with(kLogSuffix)) continue;
    Result<OpenFile> file = OpenFile::open(files, name, OpenMode::kRead);
    if (!file) return std::unexpected(file.error());
    Result<uint64_t> size = files.size(file->fd());
    if (!size) return std::unexpected(size.error());
    if (*size > 0) return sys_error(EEXIST);
  }
  for (const DirectoryEntry& entry : *entries) {
    if (Status removed = files.unlink(partition + "/" + entry.name); !removed) return removed;
  }
  return {};
}

// Records of an earlier topic lie where a log of this one is to be: its deletion was given up, or somebody put them
// there. They are kept, as the start keeps strays. EEXIST: they are this topic's, or nobody knows whose; or this is the
// metadata log, without which the next start would begin an empty cluster.
Status LogDir::State::set_earlier_aside(const TopicPartition& id, Uuid topic_id, Uuid unique) {
  std::string partition = path(id.directory_name());
  Result<std::string> text = read_file(files, partition + "/" + kPartitionMetadata, kMaxSmallFileBytes);
  std::optional<Uuid> holder = text ? parse_partition_metadata(*text) : std::nullopt;
  if (!holder || *holder == topic_id || id.directory_name() == kMetadataLog) return sys_error(EEXIST);
  Status renamed = files.rename(partition, path(stray_directory_name(id, unique)));
  if (renamed)
    log_warn("{} belonged to an earlier topic with the same name: renamed it as a stray partition", partition);
  return renamed;
}

}  // namespace pelton::storage
