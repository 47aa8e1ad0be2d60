// LeaderEpochFile keeps the leader epochs of a log, and determines when leader-epoch-checkpoint has to be written.
//
// An epoch without records causes no write: the file waits for the next batch. Writes are not synced, because recovery
// finds in the batches what a power loss takes from the file.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "storage/format/checkpoint.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

class LeaderEpochFile {
 public:
  const LeaderEpochs& history() const { return epochs_; }
  // These two take epochs that the file already has.
  void load(const std::vector<LeaderEpochEntry>& entries) { epochs_.load(entries); }
  void replace(LeaderEpochs loaded) {
    epochs_ = std::move(loaded);
    dirty_ = false;
  }
  // Lets recovery change the epochs freely, and makes a write due.
  LeaderEpochs& rewrite() {
    dirty_ = true;
    return epochs_;
  }

  void lead(int32_t epoch, int64_t log_end) {
    led_epoch_ = epoch;
    deferred_ |= epochs_.assign(epoch, log_end);
  }
  void follow() { led_epoch_ = -1; }
  void note_batch(int32_t epoch, int64_t base_offset) {
    if (epochs_.assign(epoch, base_offset) || deferred_) dirty_ = true;
    deferred_ = false;
  }
  // A follower may have queued batches of several epochs. A leader's own epoch begins again at the new end.
  void roll_back(int64_t log_end) {
    drop_empty_from(log_end + 1);
    if (led_epoch_ > epochs_.latest()) epochs_.assign(led_epoch_, log_end);
  }
  // An epoch that began during a truncation begins at the new end.
  void note_truncated(int64_t log_end) { deferred_ = epochs_.assign(led_epoch_, log_end); }
  void drop_empty_from(int64_t offset) { deferred_ |= epochs_.truncate_from_end(offset); }
  // An epoch in which this replica led without a record must not claim a gap in the leader's offsets.
  void note_gap(int64_t log_end) { epochs_.truncate_from_end(log_end); }
  void truncate_from_end(int64_t offset) { dirty_ |= epochs_.truncate_from_end(offset); }
  void truncate_from_start(int64_t offset) { dirty_ |= epochs_.truncate_from_start(offset); }

  bool write_due() const { return dirty_; }
  // Returns the text for a worker to write, which is empty if no write is due.
  std::string begin_write() { return std::exchange(dirty_, false) ? format_leader_epochs(epochs_.entries()) : ""; }
  void note_write_failed() { dirty_ = true; }
  // Performs a write that is due. The call blocks.
  Status flush(FileSystem& files, const std::string& directory) {
    if (!dirty_) return {};
    const Status wrote = replace_file_unsynced(files, directory + "/" + kLeaderEpochCheckpoint, begin_write());
    if (!wrote) note_write_failed();
    return wrote;
  }

 private:
  LeaderEpochs epochs_;
  int32_t led_epoch_ = -1;
  bool dirty_ = false;
  bool deferred_ = false;  // The next batch makes a write due.
};

}  // namespace pelton::storage
