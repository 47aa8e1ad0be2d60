#include "storage/log/files/partition_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "storage/compaction/cleaned_segment.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

constexpr std::string_view kTemporarySuffix = ".tmp";
constexpr std::string_view kDeletedLogSuffix = ".log.deleted";
constexpr size_t kOffsetDigits = 20;

// The offset at the front of a segment file's name.
std::optional<int64_t> offset_of(std::string_view name) {
  if (name.size() <= kOffsetDigits || name[kOffsetDigits] != '.') return std::nullopt;
  std::optional<int64_t> offset = parse_number<int64_t>(name.substr(0, kOffsetDigits));
  if (offset && *offset < 0) return std::nullopt;
  return offset;
}

bool is_deleted_log(std::string_view name) {
  return offset_of(name).has_value() && name.substr(kOffsetDigits) == kDeletedLogSuffix;
}

struct SwapContents {
  int64_t end = 0;  // The offset after the last intact batch.
  bool intact = false;
};

// Both brokers sync a file before it gets the .swap suffix, so one that has anything but intact batches is damaged and
// must not replace anything.
Result<SwapContents> check_swap(FileSystem& files, const std::string& path, int64_t base_offset) {
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  Result<uint64_t> size = files.size(file->fd());
  if (!size) return std::unexpected(size.error());
  BatchReader batches(files, file->fd(), 0, *size);
  int64_t next = base_offset;
  ReadStep step = batches.next();
  for (; step == ReadStep::kBatch; step = batches.next()) {
    proto::BatchView batch(batches.batch());
    // The CRC does not cover the base offset.
    bool in_range = batch.base_offset() >= next && batch.base_offset() - base_offset <= INT32_MAX;
    if (!in_range || batch.crc() != batch.computed_crc()) break;
    next = batch.next_offset();
  }
  if (step == ReadStep::kFailed) return std::unexpected(batches.error());
  return SwapContents{.end = next, .intact = step == ReadStep::kEnd};
}

// Work in progress while a directory is cleared. Apache Kafka's cleaner writes .cleaned files, renames
// them to .swap when all are whole, and then replaces the old segments. Pelton merges segments the same way
// (segment_swap.h). The syncs here order the changes, so that a crash during this work leads to the same result.
class Clearing {
 public:
  Clearing(FileSystem& files, const std::string& directory) : files_(files), directory_(directory) {}

  Result<PartitionFiles> run() {
    Result<std::vector<DirectoryEntry>> entries = files_.list(directory_);
    if (!entries) return std::unexpected(entries.error());
    for (const DirectoryEntry& entry : *entries) {
      if (!entry.is_directory) names_.insert(entry.name);
    }
    if (Status done = clear_unfinished(); !done) return std::unexpected(done.error());
    for (const std::string& name : names_) {
      std::optional<int64_t> base = offset_of(name);
      if (!base || !name.ends_with(kSwapSuffix) || !without_swap(name).ends_with(kLogSuffix)) continue;
      Result<SwapContents> swap = check_swap(files_, path(name), *base);
      if (!swap) return std::unexpected(swap.error());
      if (!swap->intact) {
        return PartitionFiles{.damaged_swap = fmt::format("{} is damaged at offset {}", path(name), swap->end)};
      }
      swap_ends_[*base] = swap->end;
    }
    if (Status done = finish_swaps(); !done) return std::unexpected(done.error());
    PartitionFiles found = classify_partition_files(names_);
    found.finished_swap = !swap_ends_.empty();
    return found;
  }

 private:
  std::string path(std::string_view name) const { return directory_ + "/" + std::string(name); }

  Status remove(const std::string& name) {
    Status removed = files_.unlink(path(name));
    if (removed || removed.error().code == ENOENT) {
      names_.erase(name);
      return {};
    }
    return removed;
  }

  // A .cleaned file means the set was not whole: the .swap files from its offset on are void as well.
  Status clear_unfinished() {
    std::vector<std::string> doomed;
    std::optional<int64_t> first_cleaned;
    for (const std::string& name : names_) {
      bool cleaned = name.ends_with(kCleanedSuffix);
      const bool is_point = name == kResumePoint || (name == kPreviousResumePoint && names_.contains(kResumePoint));
      bool deleted = name.ends_with(kDeletedSuffix) && !is_deleted_log(name) && !is_point && name != kLossReport;
      if (cleaned || deleted || (name.ends_with(kTemporarySuffix) && name != kTierGuard)) {
        doomed.push_back(name);
      }
      std::optional<int64_t> offset = offset_of(name);
      if (cleaned && offset && (!first_cleaned || *offset < *first_cleaned)) first_cleaned = offset;
    }
    std::vector<std::string> void_swaps;
    for (const std::string& name : names_) {
      std::optional<int64_t> offset = offset_of(name);
      bool is_void = first_cleaned && offset && *offset >= *first_cleaned;
      if (is_void && name.ends_with(kSwapSuffix)) void_swaps.push_back(name);
    }
    // The .swap files go first, because they would be valid without the .cleaned files. After a kill their removal
    // may be in the page cache only, so the sync is needed even if none is left.
    if (Status removed = remove_all(void_swaps); !removed) return removed;
    if (first_cleaned) {
      if (Status synced = files_.sync_directory(directory_); !synced) return synced;
    }
    return remove_all(doomed);
  }

  Status remove_all(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      if (Status removed = remove(name); !removed) return removed;
    }
    return {};
  }

  // The logs are renamed before the indexes, because a .log.swap file would replace the renamed indexes too.
  Status finish_swaps() {
    std::vector<std::string> logs;
    std::vector<std::string> indexes;
    for (const std::string& name : names_) {
      if (name.ends_with(kSwapSuffix)) (without_swap(name).ends_with(kLogSuffix) ? logs : indexes).push_back(name);
    }
    if (logs.empty() && indexes.empty()) return {};
    // After a kill the .swap names may be in the page cache only.
    if (Status synced = files_.sync_directory(directory_); !synced) return synced;
    for (const auto& [base, end] : swap_ends_) {
      if (Status removed = remove_replaced(base, end); !removed) return removed;
    }
    if (Status synced = files_.sync_directory(directory_); !synced) return synced;
    if (Status renamed = rename_swaps(logs); !renamed) return renamed;
    return rename_swaps(indexes);
  }

  static std::string without_swap(const std::string& name) {
    return name.substr(0, name.size() - std::string_view(kSwapSuffix).size());
  }

  Status rename_swaps(const std::vector<std::string>& swaps) {
    for (const std::string& name : swaps) {
      if (Status renamed = files_.rename(path(name), path(without_swap(name))); !renamed) return renamed;
      names_.erase(name);
      names_.insert(without_swap(name));
    }
    return swaps.empty() ? Status() : files_.sync_directory(directory_);
  }

  // Removes the files of the segments whose offsets the swapped-in segment covers.
  Status remove_replaced(int64_t base, int64_t end) {
    std::vector<std::string> doomed;
    for (const std::string& name : names_) {
      std::optional<int64_t> offset = offset_of(name);
      if (!offset || *offset < base || *offset >= std::max(end, base + 1)) continue;
      std::string_view suffix = std::string_view(name).substr(kOffsetDigits);
      if (std::ranges::find(kCleanedFiles, suffix) != kCleanedFiles.end()) doomed.push_back(name);
    }
    return remove_all(doomed);
  }

  FileSystem& files_;
  const std::string& directory_;
  std::set<std::string, std::less<>> names_;
  std::map<int64_t, int64_t> swap_ends_;  // Maps the base offset of each .log.swap file to its end.
};

}  // namespace

PartitionFiles classify_partition_files(const std::set<std::string, std::less<>>& names) {
  PartitionFiles found{.has_tier_marker = names.contains(kTierMarker),
                       .has_tier_guard = names.contains(kTierGuard),
                       .has_prefix_request = names.contains(kPrefixRequest),
                       .has_resume_point = names.contains(kResumePoint),
                       .has_adopt_marker = names.contains(kAdoptMarker)};
  for (const std::string& name : names) {
    std::optional<int64_t> offset = offset_of(name);
    if (!offset) continue;
    const auto has = [&](const char* suffix) { return names.contains(segment_file_name(*offset, suffix)); };
    std::string_view suffix = std::string_view(name).substr(kOffsetDigits);
    if (suffix == kDeletedLogSuffix) found.deleted.push_back(*offset);
    if (suffix == kSnapshotSuffix) found.snapshots.push_back(*offset);
    if (suffix == kReplaySuffix) found.replays.push_back(*offset);
    if (suffix == kKnownGapSuffix) found.known_gaps.push_back(*offset);
    if (suffix == kAcceptedGapSuffix) found.accepted_gaps.push_back(*offset);
    if (suffix == kOffsetIndexSuffix && !has(kLogSuffix)) found.lone_indexes.push_back(*offset);
    if (suffix == kLogSuffix) found.segments.push_back({*offset, has(kOffsetIndexSuffix), has(kTimeIndexSuffix)});
  }
  return found;
}

Result<PartitionFiles> collect_partition_files(FileSystem& files, const std::string& directory) {
  return Clearing(files, directory).run();
}

Status remove_indexes(FileSystem& files, const std::string& stem) {
  for (const char* suffix : {kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix}) {
    if (const Status removed = unlink_unless_absent(files, stem + suffix); !removed) return removed;
  }
  return {};
}

}  // namespace pelton::storage
