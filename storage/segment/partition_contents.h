// What the directory of a partition holds, found without loading its log. These functions block.
#pragma once

#include <string>

#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

// Returns whether a segment is not empty. A directory or segment that cannot be read may have records.
bool holds_records(FileSystem& files, const std::string& partition);
// Returns the ID in partition.metadata, or zero if that file is missing, damaged or unreadable.
Uuid stored_topic_id(FileSystem& files, const std::string& partition);

}  // namespace pelton::storage
