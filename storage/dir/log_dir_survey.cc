#include "storage/dir/log_dir_survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include "storage/dir/restore_marker.h"
#include "storage/format/checkpoint.h"
#include "storage/format/durable_marks.h"
#include "storage/format/journal_file.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

// Opening the directory reports a wrong path or permission. Any other error may have passed by then, and the directory
// would be used without its inspection or the replay of its journals.
void withhold_after_disk_error(LogDirSurvey& survey, std::string_view attempt, SysError error) {
  if (error.code == ENOENT || error.code == ENOTDIR || error.code == EACCES) return;
  survey.withheld = fmt::format("cannot {}: {}; check the disk", attempt, to_string(error));
}

Result<void, std::string> survey_properties(FileSystem& files, const LogDirOptions& options, LogDirSurvey& survey) {
  std::string file = options.path + "/" + kMetaPropertiesFile;
  Result<std::string> text = read_file(files, file, kMaxSmallFileBytes);
  if (!text) {
    auto is_partition = [](const std::string& name) { return parse_partition_directory(name).has_value(); };
    survey.blank = text.error().code == ENOENT && std::ranges::none_of(survey.subdirectories, is_partition);
    withhold_after_disk_error(survey, "read meta.properties", text.error());
    return {};
  }
  if (is_zookeeper_mode(*text)) {
    return std::unexpected(
        fmt::format("{}: the directory belongs to a broker in ZooKeeper mode (version 0); migrate it to KRaft with "
                    "Apache Kafka 3.9 first, or start Pelton on an empty directory and copy the records with a client",
                    file));
  }
  Result<MetaProperties, std::string> parsed = parse_meta_properties(*text);
  if (!parsed) return {};
  survey.properties = *parsed;
  return check_owner(file, *parsed, options);
}

}  // namespace

Result<LogDirSurvey, std::string> survey_log_dir(FileSystem& files, const LogDirOptions& options) {
  LogDirSurvey survey;
  survey.path = options.path;
  if (std::string lock_file = options.path + "/" + kLockFile; files.exists(lock_file)) {
    Result<FileFd> lock = files.lock(lock_file);
    if (!lock && lock.error().code == EWOULDBLOCK) return std::unexpected(directory_in_use(options.path));
    if (lock) survey.lock.emplace(files, *lock);
  }
  Result<std::vector<DirectoryEntry>> entries = files.list(options.path);
  if (!entries) {
    survey.blank = entries.error().code == ENOENT;
    withhold_after_disk_error(survey, "list its files", entries.error());
    return survey;
  }
  for (DirectoryEntry& entry : *entries) {
    if (entry.is_directory) {
      survey.subdirectories.push_back(std::move(entry.name));
    } else if (entry.name.starts_with(kDurableMarks)) {
      survey.marks_files.push_back(options.path + "/" + entry.name);
    } else if (is_journal_file(entry.name)) {
      survey.has_journals = true;
    } else if (entry.name == kRestoreMarker) {
      return std::unexpected(unfinished_restore(options.path));
    }
  }
  if (auto owned = survey_properties(files, options, survey); !owned) return std::unexpected(owned.error());
  return survey;
}

std::string directory_in_use(const std::string& path) {
  return fmt::format("{}: another process uses this directory (it holds {}); stop it, or choose another log.dirs", path,
                     kLockFile);
}

Result<void, std::string> check_owner(const std::string& file, const MetaProperties& properties,
                                      const LogDirOptions& options) {
  if (properties.node_id != options.node_id) {
    return std::unexpected(
        fmt::format("{}: the directory belongs to node.id {}, this broker is node.id {}; set node.id to {} or choose "
                    "another log.dirs",
                    file, properties.node_id, options.node_id, properties.node_id));
  }
  if (!options.cluster_id.empty() && properties.cluster_id != options.cluster_id) {
    return std::unexpected(
        fmt::format("{}: the directory belongs to cluster {}, not to {}; the expected id comes from pelton.cluster.id "
                    "(or CLUSTER_ID) or the metadata log directory: correct that, or choose another log.dirs",
                    file, properties.cluster_id, options.cluster_id));
  }
  return {};
}

bool holds_only_foreign_files(FileSystem& files, const std::string& directory) {
  Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  return entries && !entries->empty() && std::ranges::none_of(*entries, is_partition_file, &DirectoryEntry::name);
}

int64_t synced_offset(FileSystem& files, const LogDirSurvey& survey, const TopicPartition& id, Uuid topic_id) {
  int64_t offset = 0;
  for (const std::string& file : survey.marks_files) {
    for (const DurableMark& mark : DurableMarks::read(files, file).value_or(std::vector<DurableMark>())) {
      if (mark.topic_id == topic_id && mark.partition == id.partition) offset = std::max(offset, mark.offset);
    }
  }
  Result<std::string> text = read_file(files, survey.path + "/" + kRecoveryPointCheckpoint, kMaxCheckpointBytes);
  for (const OffsetCheckpointEntry& entry : salvage_offset_checkpoint(text.value_or(""))) {
    if (entry.topic == id.topic && entry.partition == id.partition) offset = std::max(offset, entry.offset);
  }
  return offset;
}

}  // namespace pelton::storage
