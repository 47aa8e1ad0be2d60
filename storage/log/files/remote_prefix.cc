#include "storage/log/files/remote_prefix.h"

#include <string_view>

#include "storage/file/file_replacement.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/tier_marker.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

std::optional<RemotePrefix> parse_remote_prefix(int64_t log_start_offset, int64_t end_offset, Bytes epoch_checkpoint,
                                                Bytes producer_snapshot) {
  const auto entries = parse_leader_epochs(as_text(epoch_checkpoint));
  if (!entries || entries->empty() || log_start_offset < 0 || log_start_offset > end_offset ||
      !is_producer_snapshot(producer_snapshot)) {
    return std::nullopt;
  }
  return RemotePrefix{log_start_offset, end_offset, *entries, {producer_snapshot.begin(), producer_snapshot.end()}};
}

Status write_remote_prefix(FileSystem& files, const std::string& directory, const RemotePrefix& prefix) {
  LeaderEpochs history;
  history.load(prefix.epochs);
  const TierMarker marker = TierMarker::of(prefix.log_start_offset, prefix.end_offset, history);
  Status wrote = replace_file_synced(files, directory + "/" + segment_file_name(prefix.end_offset, kSnapshotSuffix),
                                     as_text(prefix.producer_snapshot));
  if (!wrote) return wrote;
  const std::string epochs = format_leader_epochs(marker.epochs.entries());
  wrote = replace_file_synced(files, directory + "/" + kLeaderEpochCheckpoint, epochs);
  return wrote ? save_tier_marker(files, directory, marker) : wrote;
}

Status create_log_after(FileSystem& files, const std::string& directory, Uuid topic_id, const RemotePrefix& prefix) {
  Status done = files.exists(directory) ? Status() : files.make_directory(directory);
  const std::string metadata = format_partition_metadata(topic_id);
  if (done) done = replace_file_synced(files, directory + "/" + kPartitionMetadata, metadata);
  if (done) done = write_remote_prefix(files, directory, prefix);
  if (done) done = write_new_file(files, directory + "/" + segment_file_name(prefix.end_offset, kLogSuffix), "");
  if (done) done = files.sync_directory(directory);
  return done ? files.sync_directory(directory_part(directory)) : done;
}

}  // namespace pelton::storage
