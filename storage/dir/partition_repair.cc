#include "storage/dir/partition_repair.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/file/file_replacement.h"
#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/log.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

bool is_rebuilt_by_recovery(std::string_view name) {
  return name.ends_with("index") || name.ends_with(kSnapshotSuffix) || name.starts_with(kLeaderEpochCheckpoint) ||
         name.starts_with(kResumePoint) || name == kPreviousResumePoint || name.starts_with(kLossReport);
}

size_t fingerprint_file(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  const uint64_t size = file ? files.size(file->fd()).value_or(0) : 0;
  return std::hash<std::string>{}(
      fmt::format("{} {} {} {}", path, file ? 0 : file.error().code, size, files.modified_ms(path).value_or(0)));
}

Result<void, PartitionSyncError> sync_partition_file(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  // The files of deleted segments are being unlinked at the same time.
  if (!file && file.error().code == ENOENT && !path.ends_with(kLogSuffix)) return {};
  if (!file) return std::unexpected(PartitionSyncError{.error = file.error()});
  const Status synced = files.sync(file->fd());
  if (!synced) return std::unexpected(PartitionSyncError{.error = synced.error(), .sync_failed = true});
  return {};
}

}  // namespace

PartitionFingerprint fingerprint_partition(FileSystem& files, const std::string& directory) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) {
    const auto code = static_cast<size_t>(entries.error().code);
    return {.all = code, .sources = code};
  }
  // A sum does not depend on the order of the entries.
  PartitionFingerprint sum;
  for (const DirectoryEntry& entry : *entries) {
    const size_t hash = fingerprint_file(files, directory + "/" + entry.name);
    sum.all += hash;
    if (!is_rebuilt_by_recovery(entry.name)) sum.sources += hash;
  }
  return sum;
}

Result<void, LoadError> claim_partition_directory(FileSystem& files, const std::string& directory, Uuid topic_id) {
  const std::string path = directory + "/" + kPartitionMetadata;
  const Result<std::string> text = read_file(files, path, kMaxSmallFileBytes);
  if (!text && text.error().code != ENOENT) {
    return std::unexpected(LoadError{.text = sentence(path, text.error()), .cause = text.error()});
  }
  const std::optional<Uuid> owner = text ? parse_partition_metadata(*text) : std::nullopt;
  if (owner == topic_id) return {};
  if (owner) {
    return std::unexpected(
        LoadError{.text = fmt::format("{} names topic id {}, but the topic has id {}; move the directory away", path,
                                      owner->to_string(), topic_id.to_string())});
  }
  // A missing or empty file has no durable bytes to lose, which saves a sync for each such partition.
  const auto replace = text && !text->empty() ? replace_file_synced : replace_file_unsynced;
  const Status wrote = replace(files, path, format_partition_metadata(topic_id));
  if (!wrote) return std::unexpected(LoadError{.text = sentence(path, wrote.error()), .cause = wrote.error()});
  return {};
}

Result<void, PartitionSyncError> sync_partition(FileSystem& files, const std::string& directory,
                                                const std::string& log_directory) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return std::unexpected(PartitionSyncError{.error = entries.error()});
  for (const DirectoryEntry& entry : *entries) {
    if (entry.is_directory) continue;
    if (auto synced = sync_partition_file(files, directory + "/" + entry.name); !synced) return synced;
  }
  Status synced = files.sync_directory(directory);
  if (synced) synced = files.sync_directory(log_directory);
  if (synced) return {};
  return std::unexpected(PartitionSyncError{.error = synced.error(), .sync_failed = is_fsync_error(synced.error())});
}

Result<void, PartitionSyncError> sync_listed_paths(FileSystem& files, const std::vector<SyncPath>& paths) {
  for (const SyncPath& each : paths) {
    const Status synced = sync_path(files, each);
    if (synced) continue;
    return std::unexpected(PartitionSyncError{.error = synced.error(), .sync_failed = is_fsync_error(synced.error())});
  }
  return {};
}

}  // namespace pelton::storage
