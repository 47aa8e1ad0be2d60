// FileSystemSyncer: calls syncfs for one shard on threads of its own (io_uring has no such operation): as many as the
// shard has had syncs under way at once, which is one for each data directory at most. So no disk waits for another,
// and no shard for another. Jobs reach the threads through a pipe: the shard takes no lock.
//
// Owner shard: its Io's. Lifetime: destroyed while that can still be woken; waits for the syncs under way.
// Invariant: a job is the shard's but from request() until its thread has set `ended`.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <thread>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class FileSystemSyncer {
 public:
  // `io` is woken when a sync has ended.
  explicit FileSystemSyncer(Io& io) : io_(io) {}
  FileSystemSyncer(const FileSystemSyncer&) = delete;
  FileSystemSyncer& operator=(const FileSystemSyncer&) = delete;
  ~FileSystemSyncer();

  // Makes the pipe and the first thread, so that no request can fail for want of them.
  Status start();
  void request(FileFd directory, Op& op);
  // Appends the completions of those that have ended, with 0 or a negative errno.
  void take_ended(ReadyList& ready);

 private:
  struct Job {
    Op* op = nullptr;  // null: free for the next request
    FileFd directory = -1;
    int32_t result = 0;
    std::atomic<bool> ended{false};
  };

  Status add_thread();
  void run();

  Io& io_;
  Pipe pipe_;
  std::deque<Job> jobs_;
  std::vector<std::thread> threads_;
};

}  // namespace pelton
