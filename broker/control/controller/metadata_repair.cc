#include "broker/control/controller/metadata_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/metadata/snapshot_file.h"
#include "broker/core/metadata/snapshot_records.h"
#include "broker/replica/partition/partition_set.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/segment.h"

namespace pelton::broker {
namespace {

constexpr size_t kSnapshotBatchBytes = size_t{256} << 10;

// Returns whether the file only describes the old segments or an older state.
bool is_superseded(std::string_view name) {
  for (std::string_view suffix : {storage::kOffsetIndexSuffix, storage::kTimeIndexSuffix,
                                  storage::kTransactionIndexSuffix, storage::kSnapshotSuffix}) {
    if (name.ends_with(suffix)) return true;
  }
  return name.ends_with(storage::kAcceptedGapSuffix) || name == storage::kLeaderEpochCheckpoint ||
         parse_snapshot_name(name).has_value();
}

Status clear_log(FileSystem& files, const std::string& directory, const std::vector<DirectoryEntry>& entries) {
  for (const DirectoryEntry& entry : entries) {
    std::string path = directory + "/" + entry.name;
    Status done;
    if (entry.name.ends_with(storage::kLogSuffix)) done = storage::keep_segment(files, path);
    if (is_superseded(entry.name)) done = files.unlink(path);
    if (!done && done.error().code != ENOENT) return done;
  }
  return {};
}

}  // namespace

std::optional<std::string> find_foreign_write(FileSystem& files, Partition& log) {
  const std::string& directory = log.log().directory();
  if (int32_t epoch = read_quorum_state(files, directory).leader_epoch; epoch > log.leader_epoch()) {
    return fmt::format("{} has leader epoch {} instead of {}", kQuorumStateFile, epoch, log.leader_epoch());
  }
  if (log.log().write_in_flight()) return std::nullopt;  // The file may be ahead of the written end.
  const auto& [offset, base, expected] = log.log().written_end();
  std::string name = storage::segment_file_name(base, storage::kLogSuffix);
  auto file = storage::OpenFile::open(files, directory + "/" + name, OpenMode::kRead);
  if (!file) return std::nullopt;
  uint64_t size = files.size(file->fd()).value_or(expected);
  if (size == expected) return std::nullopt;
  return fmt::format("{} has {} bytes instead of {}", name, size, expected);
}

Status restart_metadata_files(FileSystem& files, const std::string& directory, const CatalogReplay& state,
                              std::shared_ptr<const CatalogSnapshot> snapshot, int64_t now_ms) {
  SnapshotName name{.end_offset = state.end_offset(), .epoch = state.last_leader_epoch()};
  SnapshotBatches batches(name.epoch, now_ms);
  SnapshotRecords source(state, std::move(snapshot));
  std::string bytes;
  auto add = [&](const std::vector<uint8_t>& batch) { bytes.append(batch.begin(), batch.end()); };
  add(batches.header(state));
  for (MetadataRecords records; source.next(records, kSnapshotBatchBytes); records.clear()) add(batches.data(records));
  add(batches.footer());
  Status written = write_file_atomically(files, directory + "/" + name.file() + storage::kRepairSuffix, bytes);
  return written ? finish_metadata_repair(files, directory) : written;
}

Status finish_metadata_repair(FileSystem& files, const std::string& directory) {
  auto entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  std::optional<SnapshotName> name;
  for (const DirectoryEntry& entry : *entries) name = std::max(name, parse_repair_name(entry.name));
  if (!name) return {};
  if (Status cleared = clear_log(files, directory, *entries); !cleared) return cleared;
  std::string segment = directory + "/" + storage::segment_file_name(name->end_offset, storage::kLogSuffix);
  auto file = storage::OpenFile::open(files, segment, OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  std::string snapshot = directory + "/" + name->file();
  Status done = files.sync(file->fd());
  if (done) done = files.sync_directory(directory);
  if (done) done = files.rename(snapshot + storage::kRepairSuffix, snapshot);
  return done ? files.sync_directory(directory) : done;
}

Result<std::unique_ptr<Partition>, std::string> reopen_metadata_log(BrokerShard& here, Partition& old) {
  int32_t elected = read_quorum_state(here.shard.io().files(), old.log().directory()).leader_epoch;
  auto partition = std::make_unique<Partition>(here.notices, here.partitions->watch_turns(), old.id(), old.topic_id(),
                                               std::max(elected, old.leader_epoch()), /*always_synced=*/true);
  auto log = old.log().home()->load_log(here.storage, *partition, old.id(), old.config(), &old.log());
  if (!log) return std::unexpected(log.error().text);
  (*log)->take_over_from(old.log());
  (*log)->keep_open();
  partition->attach(std::move(*log), old.config());
  return partition;
}

}  // namespace pelton::broker
