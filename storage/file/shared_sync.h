// SharedSync replaces the syncs of many files in one log directory with one sync of their file system
// (docs/design/storage.md#shared-syncs).
//
// The caller syncs every path that it has not made durable, and finds any error there or in SyncPath::failure. The
// first failed sync of the file system turns it off for good, because the kernel does not name the file.
//
// All shards and their worker threads share the object.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"

namespace pelton::storage {

class SharedSync {
 public:
  // `file_system` may be null. It must have been opened before the first write to any path that is passed later.
  SharedSync(std::string directory, std::unique_ptr<FileSystemSync> file_system)
      : directory_(std::move(directory)), file_system_(std::move(file_system)) {}

  [[nodiscard]] bool available() const { return file_system_ && !failed_; }
  // Returns whether sync() may accept that many paths. The call does not block.
  [[nodiscard]] bool may_replace(size_t paths) const { return available() && paths >= file_system_->min_paths(); }
  // Removes the paths that it has made durable from the lists, and returns whether it has synced. `queued` counts
  // further paths that later calls will bring. The call blocks.
  bool sync(std::span<std::vector<SyncPath>> lists, size_t queued = 0);

 private:
  bool join_or_run();

  std::string directory_;
  std::unique_ptr<FileSystemSync> file_system_;
  std::mutex running_;
  std::atomic<uint64_t> started_{0};
  std::atomic<bool> failed_{false};
};

}  // namespace pelton::storage
