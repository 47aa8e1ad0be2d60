// CatchUpBacklog reports to a disk's scheduler how many bytes one replica outside the ISR still has to fetch.
//
// Only the offsets are known, so the size of the replica's own records stands for that of the missing ones.
#pragma once

#include <cstdint>
#include <memory>

#include "storage/file/disk_scheduler.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

class CatchUpBacklog {
 public:
  // Call it after each append.
  void update(const storage::Log& log, int64_t leader_high_watermark);
  void clear() { backlog_.reset(); }

 private:
  [[nodiscard]] uint64_t bytes_between(int64_t begin_offset, int64_t end_offset) const;

  std::unique_ptr<storage::DiskBacklog> backlog_;
  double bytes_per_offset_ = 0;
  int64_t leader_high_watermark_ = 0;
};

}  // namespace pelton::broker
