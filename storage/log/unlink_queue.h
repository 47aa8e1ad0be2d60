// UnlinkQueue removes the deleted files and directories of one log directory, one at a time and off the shard
// (log_deletion.h). Each log directory has its own queue, so a disk that hangs does not keep the others from freeing
// space.
//
// One shard's LogDeletion owns the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "reactor/core/io.h"
#include "reactor/core/loop.h"
#include "storage/file/directory_work.h"
#include "storage/log/sync_queue.h"

namespace pelton::storage {

class UnlinkQueue {
 public:
  UnlinkQueue(Loop& loop, SyncQueue& syncs, DirectoryWork& work, std::string log_directory);
  // Waits for the operation in flight.
  ~UnlinkQueue();
  UnlinkQueue(const UnlinkQueue&) = delete;
  UnlinkQueue& operator=(const UnlinkQueue&) = delete;

  // If `renamed_in` is set, the names of the files are synced there before the files are unlinked.
  void add_files(std::vector<std::string> paths, int64_t delay_ms, DirectorySync* renamed_in);
  void add_directory(std::string path, int64_t delay_ms);
  // Takes the directories that earlier processes have left. Call it at most once.
  void add_leftovers(std::vector<std::string> directories);
  // Ends the delay of everything that waits.
  void expedite();
  // Leaves everything that has not been removed to the next startup.
  void stop();
  [[nodiscard]] bool idle() const { return waiting_.empty() && !busy(); }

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
    bool leftover = false;
  };

  [[nodiscard]] bool busy() const {
    return listing_ || synced_.is_linked() || unlink_.done.pending() || remove_.done.pending();
  }
  void add(Doomed doomed, int64_t delay_ms);
  void on_due();
  void take_due();
  void begin();
  void on_synced(int32_t result);
  void step();
  void list_innermost();
  void on_listed(const std::vector<DirectoryEntry>& entries);
  void on_unlinked(int32_t result);
  void on_removed(int32_t result);
  void end();
  void next_leftover(uint64_t pause_ns);
  void start_timer();

  Loop& loop_;
  SyncQueue& syncs_;
  DirectoryWork& work_;
  std::string log_directory_;
  std::multimap<uint64_t, Doomed> waiting_;  // The key is the due time.
  Doomed current_;
  uint64_t begun_ns_ = 0;  // The removal of current_ began at this time.
  std::vector<std::string> leftovers_;
  size_t leftovers_that_stay_ = 0;
  std::string first_that_stays_;  // It holds a path and its error.
  std::string unlinking_;         // It is the path of the operation in flight.
  bool may_be_link_ = false;      // It describes `unlinking_`, if that is a directory.
  bool listing_ = false;
  Timer timer_ = Timer::bind<&UnlinkQueue::on_due>(this);
  SyncWaiter synced_;
  Op unlink_;
  Op remove_;
};

}  // namespace pelton::storage
