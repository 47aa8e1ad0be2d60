// A read-only look at a log directory, taken before startup changes any file in any of them.
//
// All functions block and are for the starting thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"
#include "storage/dir/log_dir.h"
#include "storage/file/open_file.h"
#include "storage/format/meta_properties.h"
#include "storage/segment/partition_contents.h"

namespace pelton::storage {

inline constexpr const char* kLockFile = ".lock";
inline constexpr const char* kNoClusterId =
    "the directory is not formatted, and a broker in a cluster cannot choose the cluster id; set the environment "
    "variable CLUSTER_ID or pelton.cluster.id to the id that the controllers were formatted with";

struct LogDirSurvey {
  std::string path;
  // The lock is held if its file exists. A missing lock file is not created, because that would be a change.
  std::optional<OpenFile> lock;
  // This is empty if meta.properties is missing, unreadable or damaged.
  std::optional<MetaProperties> properties;
  // The directory is missing, or has neither meta.properties nor partitions, so opening it would format it.
  bool blank = false;
  std::vector<std::string> subdirectories;
  std::vector<std::string> marks_files;  // These are the paths of the durable marks, which only Pelton writes.
  bool has_journals = false;
  // The inspection sets this to the reason why the directory must stay offline and unformatted.
  std::string withheld;
};

// Fails if the directory is in use or is not for this broker. Disk errors are left for LogDir::open to report.
Result<LogDirSurvey, std::string> survey_log_dir(FileSystem& files, const LogDirOptions& options);

// Returns the message for a directory whose lock another process holds.
std::string directory_in_use(const std::string& path);
// Fails if `properties`, read from `file`, name another node or cluster than `options`.
Result<void, std::string> check_owner(const std::string& file, const MetaProperties& properties,
                                      const LogDirOptions& options);

// Returns whether the directory has entries, but none that a partition has. Only its name resembles a partition's.
bool holds_only_foreign_files(FileSystem& files, const std::string& directory);
// Returns the offset up to which the durable marks and the recovery point say that Pelton synced the partition.
int64_t synced_offset(FileSystem& files, const LogDirSurvey& survey, const TopicPartition& id, Uuid topic_id);

}  // namespace pelton::storage
