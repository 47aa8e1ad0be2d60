// Joins what is left of a tiered log with its remote records (docs/design/recovery.md#tiered-logs).
//
// A load cannot read the object store. It therefore leaves kPrefixRequest in the partition directory and fails, the
// broker writes kPrefixReply, and the next load uses and removes both. All functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/log/files/remote_prefix.h"

namespace pelton::storage {

// Returns whether a single node's log directory would know it if one of its partitions had held records. A partition
// without files is then new, as after a crash during its creation, and need not wait for the store.
//
// That holds for the directory of the catalog, whose checkpoints and durable marks would show the records. Any other
// disk may be a replacement.
bool remembers_its_records(FileSystem& files, const std::string& log_directory);

// A request that exists keeps its origin.
Status request_remote_prefix(FileSystem& files, const std::string& directory, bool for_loss_marker = false);
// Such a request may lose no more than its marker accepts. A repair or an adoption has decided on its loss already.
bool is_request_of_loss_marker(FileSystem& files, const std::string& directory);
// If a request has no reply yet, this returns the base offset of the oldest segment, or INT64_MAX without segments.
std::optional<int64_t> find_prefix_request(FileSystem& files, const std::string& directory);
// `prefix` is empty if the partition has no remote records.
Status write_prefix_reply(FileSystem& files, const std::string& directory, const std::optional<RemotePrefix>& prefix);
// Returns whether the reply is there. A damaged one is removed, so that the broker writes it again.
Result<bool> read_prefix_reply(FileSystem& files, const std::string& directory, std::optional<RemotePrefix>& prefix);
Status remove_prefix_request(FileSystem& files, const std::string& directory);

struct JoinLimits {
  int64_t log_start_offset = 0;
  int64_t min_end_offset = 0;  // A log without surviving records continues here, or after the prefix.
  bool replicated = false;
  // Otherwise a join that would skip the offset after the prefix fails with ECANCELED, and changes no file.
  bool may_lose_records = true;
};

// Changes the files so that every remote record is served, and placeholders stand for the lost offsets after them.
// No batch is destroyed, and the call can be repeated after a crash.
//
// The reply has the last remote segment's end, leader epochs and producer snapshot. Unless the local segments are
// intact up to that end, they are set aside and the local log starts there. Placeholders cover the offsets up to the
// first surviving batch, and are uploaded like any segment. A replica whose batches belong to another history than the
// store's stays as it is.
Status join_remote_prefix(FileSystem& files, const std::string& directory, const std::optional<RemotePrefix>& prefix,
                          const JoinLimits& limits);

}  // namespace pelton::storage
