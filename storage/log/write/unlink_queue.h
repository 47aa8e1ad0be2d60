// UnlinkQueue removes the deleted files and directories of one log directory, one at a time and off the shard
// (log_deletion.h). Each log directory has its own queue, so a disk that hangs does not keep the others from freeing
// space. The disk's scheduler paces the steps (storage/file/file_removal.h).
//
// One shard's LogDeletion owns the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/core/io.h"
#include "reactor/core/loop.h"
#include "storage/file/directory_work.h"
#include "storage/file/file_removal.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class UnlinkQueue {
 public:
  UnlinkQueue(Loop& loop, SyncQueue& syncs, DirectoryWork& work, std::string log_directory);
  // Waits for the operation in flight.
  ~UnlinkQueue();
  UnlinkQueue(const UnlinkQueue&) = delete;
  UnlinkQueue& operator=(const UnlinkQueue&) = delete;

  // Without this call, nothing is paced.
  void use_scheduler(const std::shared_ptr<DiskScheduler>& disk);
  // If `renamed_in` is set, the names of the files are synced there before the files are unlinked.
  void add_files(std::vector<std::string> paths, int64_t delay_ms, DirectorySync* renamed_in, uint64_t bytes);
  void add_directory(std::string path, int64_t delay_ms, uint64_t bytes, bool keeps_delay);
  // Takes the directories that earlier processes have left. Call it at most once.
  void add_leftovers(std::vector<std::string> directories);
  // Ends the pacing of everything that waits, and the delay of everything that was added without `keeps_delay`.
  void expedite();
  // Leaves everything that has not been removed to the next startup.
  void stop();
  [[nodiscard]] bool idle() const { return waiting_.empty() && due_.empty() && !busy(); }

 private:
  struct Directory {
    std::string path;
    bool listed = false;   // Its entries have been queued, and are removed before it.
    bool is_file = false;  // The listing found something else than a directory or a link to one.
  };
  struct Doomed {
    std::vector<std::string> files;
    std::vector<Directory> directories;  // The innermost directory comes last.
    DirectorySync* renamed_in = nullptr;
    uint64_t bytes = 0;  // This much of it is known to be left.
    bool leftover = false;
    bool keeps_delay = false;
  };

  [[nodiscard]] bool busy() const { return listing_ || synced_.is_linked() || in_flight(); }
  [[nodiscard]] bool in_flight() const {
    return task_.done.pending() || unlink_.done.pending() || remove_.done.pending();
  }
  void add(Doomed doomed, int64_t delay_ms);
  void on_due();
  void collect_due();
  void take_due();
  void on_synced(int32_t result);
  void step();
  int32_t remove_files(FileSystem& files);
  void on_files_removed(int32_t result);
  void list_innermost();
  void on_listed(const std::vector<DirectoryEntry>& entries);
  void on_unlinked(int32_t result);
  void on_removed(int32_t result);
  void end();
  void next_leftover();
  void start_timer();

  Loop& loop_;
  SyncQueue& syncs_;
  DirectoryWork& work_;
  std::string log_directory_;
  std::multimap<uint64_t, Doomed> waiting_;  // The key is the due time.
  std::deque<Doomed> due_;
  Doomed current_;
  std::optional<DiskBacklog> backlog_;  // It holds the bytes of due_ and current_.
  bool stopped_ = false;
  std::vector<std::string> leftovers_;
  size_t leftovers_that_stay_ = 0;
  std::string first_that_stays_;  // It holds a path and its error.
  std::string unlinking_;         // It is the path of the operation in flight.
  bool may_be_link_ = false;      // It describes `unlinking_`, if that is a directory.
  bool listing_ = false;
  Timer timer_ = Timer::bind<&UnlinkQueue::on_due>(this);
  SyncWaiter synced_;

  // The worker thread uses these members while the task is in flight.
  std::optional<DiskJob> job_;
  FileRemoval removal_;
  uint64_t freed_bytes_ = 0;
  FileTask task_ = FileTask::bind<&UnlinkQueue::remove_files, &UnlinkQueue::on_files_removed>(this);

  Op unlink_;
  Op remove_;
};

}  // namespace pelton::storage
