#include "broker/replica/follower/catch_up_backlog.h"

#include <algorithm>

#include "storage/dir/log_dir.h"

namespace pelton::broker {

double bytes_per_offset(const storage::Log& log) {
  constexpr double kAssumedRecordBytes = 1024;
  const auto offsets = static_cast<double>(log.next_offset() - log.local_log_start_offset());
  return offsets > 0 ? static_cast<double>(log.size_bytes()) / offsets : kAssumedRecordBytes;
}

uint64_t bytes_of_offsets(double bytes_per_offset, int64_t offsets) {
  constexpr double kMaxLagBytes = uint64_t{1} << 44;  // The sum over all replicas cannot overflow.
  if (offsets <= 0) return 0;
  return static_cast<uint64_t>(std::clamp(static_cast<double>(offsets) * bytes_per_offset, 1.0, kMaxLagBytes));
}

void CatchUpBacklog::update(const storage::Log& log, int64_t leader_high_watermark) {
  const std::shared_ptr<storage::DiskScheduler>& disk = log.home()->scheduler;
  if (backlog_ && &backlog_->disk() == disk.get()) {
    backlog_->set(bytes_of_offsets(bytes_per_offset_, leader_high_watermark_ - log.next_offset()));
  } else {
    backlog_ = std::make_unique<storage::DiskBacklog>(disk, storage::DiskWork::kCatchUp);
  }
  // A small change of the size would change a large backlog by more than a fetch does, and so look like new work.
  const double measured = bytes_per_offset(log);
  if (measured > bytes_per_offset_ * 1.25 || measured < bytes_per_offset_ * 0.8) bytes_per_offset_ = measured;
  leader_high_watermark_ = leader_high_watermark;
  backlog_->set(bytes_of_offsets(bytes_per_offset_, leader_high_watermark - log.next_offset()));
}

}  // namespace pelton::broker
