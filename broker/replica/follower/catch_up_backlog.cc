#include "broker/replica/follower/catch_up_backlog.h"

#include <algorithm>

#include "storage/dir/log_dir.h"

namespace pelton::broker {

uint64_t CatchUpBacklog::bytes_between(int64_t begin_offset, int64_t end_offset) const {
  constexpr double kMaxLagBytes = uint64_t{1} << 44;  // The sum over all replicas cannot overflow.
  const double offsets = end_offset > begin_offset ? static_cast<double>(end_offset - begin_offset) : 0;
  return static_cast<uint64_t>(std::min(offsets * bytes_per_offset_, kMaxLagBytes));
}

void CatchUpBacklog::update(const storage::Log& log, int64_t leader_high_watermark) {
  const std::shared_ptr<storage::DiskScheduler>& disk = log.home()->scheduler;
  if (backlog_ && &backlog_->disk() == disk.get()) {
    backlog_->set(bytes_between(log.next_offset(), leader_high_watermark_));
  } else {
    backlog_ = std::make_unique<storage::DiskBacklog>(disk, storage::DiskWork::kCatchUp);
  }
  // A small change of the size would change a large backlog by more than a fetch does, and so look like new work.
  const int64_t offsets = std::max<int64_t>(log.next_offset() - log.local_log_start_offset(), 1);
  const double measured = static_cast<double>(log.size_bytes()) / static_cast<double>(offsets);
  if (measured > bytes_per_offset_ * 1.25 || measured < bytes_per_offset_ * 0.8) bytes_per_offset_ = measured;
  leader_high_watermark_ = leader_high_watermark;
  backlog_->set(bytes_between(log.next_offset(), leader_high_watermark));
}

}  // namespace pelton::broker
