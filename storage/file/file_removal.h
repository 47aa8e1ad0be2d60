// FileRemoval unlinks a list of files, one step of a DiskJob at a time.
//
// On a paced disk it keeps a large file open after the unlink, and frees its blocks over several steps. The name goes
// first, so no other process can open the file while it shrinks. A file that cannot be unlinked is skipped.
//
// One thread at a time uses the object. Its destructor may block, because it closes that file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/file/disk_job.h"
#include "storage/file/open_file.h"

namespace pelton::storage {

class FileRemoval {
 public:
  // The last path is unlinked first. The previous list must be done.
  void assign(std::vector<std::string> paths) { paths_ = std::move(paths); }
  [[nodiscard]] bool done() const { return paths_.empty() && !shrinking_; }
  // Removes a part of the list, and returns the bytes that it has freed, as far as they are known. It blocks.
  uint64_t run(FileSystem& files, DiskJob& job);

 private:
  uint64_t run_step(FileSystem& files, DiskJob& job);
  uint64_t unlink_next(FileSystem& files, uint64_t step_bytes);
  uint64_t shrink(FileSystem& files, uint64_t step_bytes);
  uint64_t close();

  std::vector<std::string> paths_;
  std::optional<OpenFile> shrinking_;
  uint64_t size_ = 0;  // It is the size of `shrinking_`.
};

}  // namespace pelton::storage
