// KeptFileScan adds up the files in a log directory that retention does not delete: those in -stray directories, and
// the *.cut files of partitions.
//
// It blocks, so it belongs on a worker thread. It skips files and directories that disappear meanwhile.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

struct KeptBytes {
  uint64_t stray = 0;  // It includes the *.cut files inside -stray directories.
  uint64_t cut = 0;
};

class KeptFileScan {
 public:
  explicit KeptFileScan(std::string log_directory) : path_(std::move(log_directory)) {}

  // Scans a bounded number of directories. The scan must not be continued after an error.
  Status step(FileSystem& files);
  [[nodiscard]] bool finished() const { return unvisited_ && unvisited_->empty(); }
  [[nodiscard]] const KeptBytes& bytes() const { return bytes_; }

 private:
  Status visit(FileSystem& files, const std::string& name);

  std::string path_;
  std::optional<std::vector<DirectoryEntry>> unvisited_;
  KeptBytes bytes_;
};

}  // namespace pelton::storage
