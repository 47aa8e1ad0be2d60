// Brings back the directory of a new log whose first records are durable only in the commit journal.
//
// Until the log's first sync, a power loss can leave no directory, one without an intact partition.metadata, or that of
// a deleted topic with the same name. The last two cannot be told apart, so their files are never used.
#pragma once

#include <string>
#include <vector>

#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

// Makes `directory` name the topic in its partition.metadata, and returns the paths that the caller must sync. Anything
// else in its place becomes a stray, unless it is a directory without records, which is deleted. The call blocks.
Result<std::vector<SyncPath>> restore_begun_log(FileSystem& files, const std::string& directory, Uuid topic_id);

}  // namespace pelton::storage
