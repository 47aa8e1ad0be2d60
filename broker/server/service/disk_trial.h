// Measures durable writes in one directory for `pelton --check-config --test-disk`, alone and beside background work
// that is paced like the broker's (docs/design/disk-scheduler.md).
#pragma once

#include <chrono>
#include <cstddef>
#include <string>

#include "reactor/base/result.h"

namespace pelton::broker {

struct WriteLatency {
  size_t writes = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  double max_ms = 0;
};

struct DiskTrial {
  // The writes were those of the commit journal. Otherwise they were appends with fdatasync.
  bool journal = false;
  WriteLatency alone;
  WriteLatency beside_writeback;
  WriteLatency beside_deletion;
};

// Runs three phases that each last for `phase` and at least one write. It uses at most 260 MiB, and at most 1/4 of the
// free space. It replaces the file `path` and removes it again. A second file has no name while it holds data.
// `wants_journal` has no effect on a file system without O_DIRECT.
Result<DiskTrial> run_disk_trial(const std::string& path, bool wants_journal, std::chrono::nanoseconds phase);

}  // namespace pelton::broker
