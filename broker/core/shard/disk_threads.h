// DiskThreads holds one thread for each log directory, for the long jobs that wait for its disk: periodic checkpoints
// and the disk reserve. A disk that hangs therefore stops only its own jobs.
//
// The server owns the object. Any shard may submit jobs.
//
// A directory whose job takes more than 1 s, or 10 s while a disk is full, is left out of the work on the disk reserves
// until that job has ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "broker/core/common/helper_context.h"
#include "reactor/workers/helper_threads.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

// Returns how long work that all log directories share waits for one of them before it goes on without it. Work on a
// full disk gets more time, because it fails without the disk reserve.
constexpr uint64_t disk_wait_limit_ns(bool short_of_space) { return short_of_space ? 10'000'000'000 : 1'000'000'000; }

class DiskThreads {
 public:
  DiskThreads(const storage::LogDirs& directories, size_t shards, bool has_threads) {
    // A separate metadata directory shares the thread of the only log directory.
    const bool shared = directories.ids().size() == 1;
    std::shared_ptr<HelperThreads> thread;
    for (const storage::LogDirs::Place& place : directories.places()) {
      if (place.directory == nullptr) continue;
      if (thread == nullptr || !shared) {
        thread = std::make_shared<HelperThreads>(shards, HelperThreads::Options{.threads = has_threads ? 1 : 0},
                                                 &BrokerHelperContext::make);
        thread->start_early();  // Every directory needs it within a minute.
      }
      threads_.emplace(place.directory.get(), thread);
    }
  }

  [[nodiscard]] HelperThreads& of(const storage::LogDir& directory) const { return *threads_.at(&directory); }

 private:
  std::map<const storage::LogDir*, std::shared_ptr<HelperThreads>> threads_;
};

}  // namespace pelton::broker
