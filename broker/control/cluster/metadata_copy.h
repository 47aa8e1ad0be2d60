// MetadataCopy keeps the committed metadata in a file, from which the controllers can be restored.
//
// It belongs to kCatalogShard. Only the constructor blocks. No error stops the broker or fails a log directory: the
// copy is written again as a new file, in the next directory that has space.
//
// NoOpRecords and control batches are omitted, so an idle broker writes nothing. A new file replaces the old one after
// startup, after a fetched snapshot, and when the changes exceed both the snapshot and 1 MiB. Startup reads only the
// position from the copy, and ignores a damaged one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/core/metadata/metadata_copy_file.h"
#include "broker/core/metadata/snapshot_records.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/lifetime.h"
#include "storage/file/directory_work.h"

namespace pelton::broker {

class MetadataCopy {
 public:
  // Reads the files of earlier runs.
  explicit MetadataCopy(BrokerShard& here);

  // Returns the last change that this process or an earlier one has seen.
  [[nodiscard]] MetadataPosition last_change() const { return last_change_; }
  // Returns how long the file has lacked a change without making progress.
  [[nodiscard]] uint64_t lag_ns() const;
  [[nodiscard]] bool idle() const { return jobs_ == 0; }

  // Takes a committed batch. It is empty if a snapshot has replaced the state.
  void add(Bytes batch, MetadataPosition position);
  // Starts a new file if one is needed. `catalog` is the newest snapshot of `state`.
  void rewrite_if_due(const CatalogReplay& state, const std::shared_ptr<const CatalogSnapshot>& catalog);

  [[nodiscard]] bool has_files() const { return !holders_.empty(); }
  [[nodiscard]] bool refused() const { return refused_; }
  // Stores that the controllers lack last_change(). Returns the directories in which an operator can accept that.
  const std::set<std::string>& refuse();
  void end_refusal();

 private:
  [[nodiscard]] uint64_t now_ns() const { return here_.shard.loop().now_ns(); }
  bool load(const std::string& directory, const char* name);
  void run(const std::string& directory, storage::DirectoryWork::Work work, storage::DirectoryWork::Done done);
  void write(storage::DirectoryWork::Work work, void (MetadataCopy::*next)());
  void remove(const std::string& directory, const std::string& name);
  void write_snapshot_piece();
  void on_rewritten();
  void append_pending();
  void require_rewrite();
  void on_failed(SysError error);

  BrokerShard& here_;
  MetadataPosition last_change_;
  std::set<std::string> holders_;  // These directories may have a copy or a refusal.
  bool refused_ = false;
  size_t jobs_ = 0;

  std::string directory_;
  uint64_t file_bytes_ = 0;
  uint64_t snapshot_bytes_ = 0;
  std::unique_ptr<SnapshotRecords> snapshot_;  // It is null unless a new file is being written.
  MetadataPosition snapshot_position_;
  std::vector<uint8_t> pending_;  // These entries wait for the write in progress.
  bool writing_ = false;
  bool needs_rewrite_ = true;  // The file has missed a change, so nothing may be appended to it.
  std::optional<uint64_t> behind_since_ns_;
  size_t failures_ = 0;  // It selects the directory.
  uint64_t backoff_ns_ = 0;
  uint64_t retry_at_ns_ = 0;
  Lifetime lifetime_;
};

}  // namespace pelton::broker
