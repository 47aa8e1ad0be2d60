#include "storage/dir/partition_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/log.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

constexpr size_t kPrefetchBytes = size_t{1} << 20;
// A load checks the message format at the beginning of every segment.
constexpr uint64_t kSegmentFrontBytes = 4096;

bool is_rebuilt_by_recovery(std::string_view name) {
  return name.ends_with("index") || name.ends_with(kSnapshotSuffix) || name.starts_with(kLeaderEpochCheckpoint);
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

void prefetch_file(FileSystem& files, const std::string& path, uint64_t max_bytes) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return;
  const uint64_t size = std::min(files.size(file->fd()).value_or(0), max_bytes);
  std::vector<uint8_t> buffer(std::min<uint64_t>(size, kPrefetchBytes));
  for (uint64_t position = 0; position < size; position += buffer.size()) {
    if (!files.pread(file->fd(), buffer, position)) return;
  }
}

// Returns the name of the first segment that a load scans, or an empty string if it scans all of them.
std::string first_scanned_segment(const std::set<std::string>& names, int64_t recovery_point) {
  if (names.contains(kAcceptLossMarker) || !names.contains(kLeaderEpochCheckpoint)) return {};
  const std::string limit = segment_file_name(recovery_point, kLogSuffix);
  std::string first;
  for (const std::string& name : names) {
    // Producer state is replayed from the last segment that begins with a snapshot.
    if (name > limit || !name.ends_with(kLogSuffix)) continue;
    if (names.contains(name.substr(0, name.rfind('.')) + kSnapshotSuffix)) first = name;
  }
  return first;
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

void prefetch_for_load(FileSystem& files, const std::string& directory, int64_t recovery_point) {
  std::set<std::string> names;
  for (const DirectoryEntry& entry : files.list(directory).value_or(std::vector<DirectoryEntry>())) {
    names.insert(entry.name);
  }
  const std::string first = first_scanned_segment(names, recovery_point);
  for (const std::string& name : names) {
    const std::string path = fmt::format("{}/{}", directory, name);
    if (name.ends_with(kLogSuffix)) {
      const std::string stem = name.substr(0, name.rfind('.'));
      const bool indexed = names.contains(stem + kOffsetIndexSuffix) && names.contains(stem + kTimeIndexSuffix);
      prefetch_file(files, path, name < first && indexed ? kSegmentFrontBytes : UINT64_MAX);
    } else if (is_rebuilt_by_recovery(name) || name.ends_with(kSwapSuffix)) {
      prefetch_file(files, path, UINT64_MAX);
    }
  }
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
  const Status wrote = replace_file_unsynced(files, path, format_partition_metadata(topic_id));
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

}  // namespace pelton::storage
