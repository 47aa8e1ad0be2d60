// RemotePrefix is what a log has to know about the records that only the object store has.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

struct RemotePrefix {
  int64_t log_start_offset = 0;
  int64_t end_offset = 0;  // The local log begins here.
  std::vector<LeaderEpochEntry> epochs;
  std::vector<uint8_t> producer_snapshot;
};

// Takes two indexes of the remote segment that ends before `end_offset`. Returns nothing if one of them is damaged, or
// if the log start is above the end.
std::optional<RemotePrefix> parse_remote_prefix(int64_t log_start_offset, int64_t end_offset, Bytes epoch_checkpoint,
                                                Bytes producer_snapshot);

// Makes the prefix durable in a partition directory that has no segments. The caller then creates the segment at
// `end_offset`. Until then, a load finds an empty log. The call blocks.
Status write_remote_prefix(FileSystem& files, const std::string& directory, const RemotePrefix& prefix);

// Creates a partition directory with an empty log that continues the prefix, while no broker runs. The call blocks.
Status create_log_after(FileSystem& files, const std::string& directory, Uuid topic_id, const RemotePrefix& prefix);

}  // namespace pelton::storage
