// Durable changes to single files. Each one either happens completely or not at all.
#pragma once

#include <string>

#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

enum class BackupKind {
  kLink,  // A hard link is enough, because the file is only going to be replaced or removed.
  kCopy,
};

// Keeps the file as "<path>.before-repair-<number>.cut", a name that Pelton and Apache Kafka ignore, and returns that
// path. It returns an empty path if the file does not exist.
Outcome<std::string> back_up(const std::string& path, BackupKind kind);

// Replaces or creates a file. It gets the owner and mode of the file that it replaces, or those of its neighbors.
Outcome<> replace_file(const std::string& path, SegmentBytes& contents);
Outcome<> replace_file(const std::string& path, const std::string& contents);
Outcome<> remove_file(const std::string& path);

// Gives a file that root has created to the owner of its neighbors, so that the broker can still open it.
Outcome<> give_to_owner(const std::string& path);

}  // namespace pelton::cli::logs
