// DiskProbes finds out whether the log directories take writes now, by writing a block to an unnamed file in each.
//
// The result therefore does not depend on whether a client has tried to write lately. The file is never synced. Each
// directory has at most one job, on a file thread, so a disk that hangs holds one thread and hides no other disk.
//
// The block has 4 KiB. A refused batch is rolled back and leaves some room, so a disk with less than 1 MiB free also
// counts as full.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "broker/core/shard/lifetime.h"
#include "reactor/base/result.h"
#include "reactor/core/file_system.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct BrokerShard;

// An offline directory is not probed, and has the default values.
struct DiskProbe {
  bool hangs = false;  // The job, a write or a sync has outlasted patience::kHung.
  std::optional<FileSystemSpace> space;
  std::optional<SysError> write_error;
};

class DiskProbes {
 public:
  using Done = std::move_only_function<void(std::vector<DiskProbe> disks)>;

  explicit DiskProbes(BrokerShard& here) : here_(here) {}

  // Calls `done` in a later iteration, with a result for each of LogDirs::places(). It must not be called again before.
  void probe(Done done);

 private:
  void start_job(size_t index);
  void finish();

  BrokerShard& here_;
  Done done_;
  std::vector<DiskProbe> disks_;  // `hangs` is set while the job runs.
  std::vector<size_t> awaited_;   // A job that was already overdue in an earlier call is not awaited again.
  Timer finish_ = Timer::bind<&DiskProbes::finish>(this);
  Lifetime lifetime_;
};

}  // namespace pelton::broker
