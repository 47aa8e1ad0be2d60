// Files of metadata snapshots, <20 digits: end offset>-<10 digits: epoch>.checkpoint: their names, and the
// control batches at their beginning and end. The control batch that begins the metadata log is built here too.
//
// A file holds batches like a log's, with offsets of its own from 0 on: a control batch with
// SnapshotHeaderRecord (and the quorum's records, when it can change), data batches, a control batch with
// SnapshotFooterRecord. It gets its name when it is whole and on stable storage.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "reactor/base/bytes.h"
#include "reactor/core/file_system.h"

namespace pelton::broker {

inline constexpr std::string_view kUnfinishedSnapshotSuffix = ".part";
inline constexpr size_t kMaxSnapshotBytes = size_t{1} << 30;

struct SnapshotName {
  int64_t end_offset = -1;
  int32_t epoch = -1;

  std::string file() const;  // "00000000000000000251-0000000002.checkpoint"
  friend auto operator<=>(const SnapshotName&, const SnapshotName&) = default;
};

// nullopt: not the name of a snapshot.
std::optional<SnapshotName> parse_snapshot_name(std::string_view file);
// All in the directory, the oldest first.
Result<std::vector<SnapshotName>> list_snapshots(FileSystem& files, const std::string& directory);
// Removes what a crash left of snapshots that were being written.
void remove_unfinished_snapshots(FileSystem& files, const std::string& directory);

// Calls `visit` with each batch of a snapshot's bytes, until it fails.
template <class Visit>
Result<void, std::string> for_each_snapshot_batch(std::string_view bytes, Visit&& visit) {
  proto::BatchIterator batches(as_bytes(bytes));
  while (auto batch = batches.next()) {
    if (auto done = visit(*batch); !done) return done;
  }
  if (batches.error()) return std::unexpected(std::string(proto::to_string(*batches.error())));
  if (batches.partial()) return std::unexpected("the file ends inside a batch");
  return {};
}

// Batches of a file, made one after another.
class SnapshotBatches {
 public:
  SnapshotBatches(int32_t epoch, int64_t now_ms) : epoch_(epoch), now_ms_(now_ms) {}

  // The first one. `state` is what the snapshot is of.
  std::vector<uint8_t> header(const CatalogReplay& state);
  std::vector<uint8_t> data(const MetadataRecords& records);
  std::vector<uint8_t> footer();

 private:
  int32_t epoch_;
  int64_t now_ms_;
  int64_t next_offset_ = 0;
};

// Returns the control batch that names the leader of the metadata log. It is the first batch of a new log.
std::vector<uint8_t> leader_change_batch(int32_t node_id, int32_t leader_epoch, int64_t now_ms);

// The time of the newest record that a snapshot contains, from its first bytes; nullopt when they say nothing
// like that.
std::optional<int64_t> last_contained_timestamp(Bytes beginning);

}  // namespace pelton::broker
