// DiskSampler measures the size and the free space of the log directories. statvfs runs on a worker thread, because it
// may wait for a network file system.
//
// It belongs to one shard, and it may be destroyed there whenever no call of `done` is outstanding.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct DiskSample {
  std::string path;  // It is absolute, as in DescribeLogDirs.
  bool online = false;
  std::optional<FileSystemSpace> space;  // It is empty if the directory is offline, or statvfs failed or is stuck.
};

class DiskSampler {
 public:
  using Done = std::move_only_function<void(std::vector<DiskSample> disks)>;

  explicit DiskSampler(BrokerShard& here) : here_(here) {}
  DiskSampler(const DiskSampler&) = delete;
  DiskSampler& operator=(const DiskSampler&) = delete;
  ~DiskSampler();

  // Calls `done` in a later iteration and within a second, with one sample for each of LogDirs::places(). It must not
  // be called again before that.
  void measure(Done done);

 private:
  struct Job;

  void finish(const Job* job);
  void on_timeout() { finish(nullptr); }

  BrokerShard& here_;
  Done done_;
  std::shared_ptr<Job> job_;  // A job that is stuck is not followed by another.
  Timer timeout_ = Timer::bind<&DiskSampler::on_timeout>(this);
};

}  // namespace pelton::broker
