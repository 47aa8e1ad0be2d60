// CatchUpBacklog reports to a disk's scheduler how many bytes one replica outside the ISR still has to fetch.
#pragma once

#include <cstdint>
#include <memory>

#include "storage/file/disk_scheduler.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

// Only the missing offsets are known, so the size of the replica's own records stands for that of the missing ones.
double bytes_per_offset(const storage::Log& log);
uint64_t bytes_of_offsets(double bytes_per_offset, int64_t offsets);

class CatchUpBacklog {
 public:
  // Call it after each append.
  void update(const storage::Log& log, int64_t leader_high_watermark);
  void clear() { backlog_.reset(); }

 private:
  std::unique_ptr<storage::DiskBacklog> backlog_;
  double bytes_per_offset_ = 0;
  int64_t leader_high_watermark_ = 0;
};

}  // namespace pelton::broker
