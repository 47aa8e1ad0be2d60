// Replays the metadata log straight from its files, without recovering or otherwise changing them.
//
// This blocks and is for startup, which has to know what a directory contains before it may write to it.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot_file.h"
#include "reactor/base/result.h"
#include "reactor/core/file_system.h"

namespace pelton::broker {

std::optional<SnapshotName> parse_repair_name(std::string_view file);

// Returns whether the operator has accepted the loss of the records that are missing directly before `offset`.
bool is_accepted_gap(FileSystem& files, const std::string& directory, int64_t offset);
// This ends a message about missing or damaged records that stores no report.
inline constexpr std::string_view kMetadataLossRemedy =
    "restore the metadata log from a copy, or start the broker, which reports the loss and how to accept it";

struct MetadataFilesOptions {
  // Batches from this offset on are not replayed, unless the snapshot contains them.
  int64_t end_offset = std::numeric_limits<int64_t>::max();
  // Also checks the batches that the snapshot replaces. Recovery would truncate the log at damage in those.
  bool verify_whole_log = false;
  // A log that begins after its snapshot then counts as damage before the snapshot, and is no error.
  bool tolerate_missing_start = false;
};

struct MetadataFiles {
  // The log has no records. The state then holds those of the bootstrap snapshot, if there is one.
  bool empty = false;
  // This is the value of the last LeaderChangeMessage after the snapshot, or empty.
  std::vector<uint8_t> leader_change;
  // This describes where invalid bytes ended the replay. It is empty if the replay reached the end.
  std::string damage;
  std::optional<int64_t> damage_before_snapshot;  // This is the first offset that a cut there would lose.
};

// Replays the newest snapshot in `directory`, and the log after it up to the first invalid batch, into the empty
// `state`. A missing directory is an empty log. The error is one sentence for the user.
Result<MetadataFiles, std::string> replay_metadata_files(FileSystem& files, const std::string& directory,
                                                         const MetadataFilesOptions& options, CatalogReplay& state);

}  // namespace pelton::broker
