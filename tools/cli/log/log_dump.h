// Prints the batches and records of segment files.
#pragma once

#include <cstdint>
#include <string>

#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

struct DumpOptions {
  bool records = false;
  bool json = false;
  int64_t from_offset = 0;
  int64_t to_offset = INT64_MAX;
};

// `path` is a file of batches, a commit journal, a partition's directory or a log directory. Returns the number of
// damaged places.
Outcome<int64_t> dump(const std::string& path, const DumpOptions& options);

}  // namespace pelton::cli::logs
