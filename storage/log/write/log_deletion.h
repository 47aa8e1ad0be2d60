// LogDeletion: the rename of a deleted partition's directory, and the second step of every deletion. Files and
// directories that were renamed (.deleted, -delete) are unlinked after file.delete.delay.ms, by the UnlinkQueue of
// their disk. A file that a slice still pins may be unlinked: the pin holds its descriptor, and the bytes live as
// long as that. Segments are unlinked when their new names are on stable storage: a power loss that takes some of the
// renames back leaves the names of the others, and recovery knows the gap for what it is.
//
// What is still waiting when the process ends is left to the next one: directories that earlier processes left are
// removed one after the other. One that was not renamed yet is a stray then.
//
// Owner shard: one. Lifetime: outlives the logs.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"
#include "storage/file/directory_work.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/unlink_queue.h"

namespace pelton::storage {

class LogDeletion {
 public:
  LogDeletion(Loop& loop, SyncQueue& syncs, DirectoryWork& work);
  ~LogDeletion();
  LogDeletion(const LogDeletion&) = delete;
  LogDeletion& operator=(const LogDeletion&) = delete;

  // Paces the deletions in this log directory. Call it before the first of them.
  void use_scheduler(const std::string& log_directory, const std::shared_ptr<DiskScheduler>& disk);

  // The files belong to one partition directory. `bytes` is their size, as far as the caller knows it.
  // `renamed_in`: the data directory whose names have to be on stable storage first; null when they need not.
  void delete_files(std::vector<std::string> paths, int64_t delay_ms, DirectorySync* renamed_in = nullptr,
                    uint64_t bytes = 0);
  void delete_directory(std::string path, int64_t delay_ms, uint64_t bytes = 0, bool keeps_delay = false);
  // Those of earlier processes, once.
  void delete_leftovers(std::vector<std::string> directories);

  // The directory of a deleted partition, before it has its new name.
  struct Unrenamed {
    std::string path;
    std::string to;
    Uuid topic_id;
    int64_t delay_ms = 0;
    uint64_t bytes = 0;
    bool keeps_delay = false;  // expedite() does not shorten the delay.
    // If it is set, it runs on the worker before each attempt to rename, and its error is that of the attempt.
    std::function<Status(FileSystem&)> prepare;
    bool retries = true;  // A rename that fails, for lack of space for example, is tried again for a day.
    bool failed_before = false;
    SysError error;  // This is the result of the last attempt.
  };
  // Renames the directory on a worker, after the work that is queued for it, and then deletes it.
  void delete_partition(Unrenamed directory);
  // Lets after_renames() wait for the work that is queued for a deleted partition whose files were not complete.
  void await_queued_work(const std::string& path);
  using TopicNames = std::set<std::string, std::less<>>;
  // Calls `done`, possibly before it returns, when each of these topics has had no rename in flight.
  void after_renames(const TopicNames& topics, std::move_only_function<void()> done);
  // Completes the rename of a deleted partition that is still in `path`. It blocks in that case, so it is only for
  // callers that create a partition with blocking calls.
  Status make_way(const std::string& path);

  // The disk of this log directory is full, so its deleted files and directories are removed without further delay.
  void expedite(const std::string& log_directory);

  // Nothing waits and nothing is being unlinked.
  bool idle() const;

  // It is called for each failed step of a removal that will be repeated, so that the owner can make room for it.
  std::function<void(const std::string& log_directory, SysError error)> on_blocked = [](const auto&, auto) {};

 private:
  struct RenameWaiter {
    TopicNames topics;
    std::move_only_function<void()> done;
  };

  UnlinkQueue& queue_of(const std::string& log_directory);
  void on_renamed(Unrenamed directory, Status outcome);
  void begin_renaming(const std::string& path);
  void end_renaming(const std::string& path);
  void on_rename_due();
  void start_rename_timer();

  Loop& loop_;
  SyncQueue& syncs_;
  DirectoryWork& work_;
  std::map<std::string, UnlinkQueue> unlinks_;  // The key is the path of the log directory.
  std::multiset<std::string> renaming_;  // Holds the paths whose rename is queued or running.
  std::map<std::string, size_t, std::less<>> renames_by_topic_;  // It counts the paths in renaming_.
  std::list<RenameWaiter> rename_waiters_;
  std::map<std::string, Unrenamed> unrenamed_;  // Holds the failed renames, by path.
  int renames_left_ = 0;  // until they are given up
  Timer rename_timer_;
};

}  // namespace pelton::storage
