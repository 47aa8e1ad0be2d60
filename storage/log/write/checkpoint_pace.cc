#include "storage/log/write/checkpoint_pace.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// Longer gaps between syncs would gain nothing, and retention may come to wait for the checkpoint.
constexpr uint64_t kMaxSyncGapNs = 50'000'000;
// A sync cannot be divided into steps. Without urgency, those of all shards therefore use 1/6 of the disk's time.
constexpr double kPausePerSync = 5;
constexpr uint64_t kMaxMeasuredSyncNs = 20'000'000;

}  // namespace

void CheckpointPace::begin(const Checkpoint& checkpoint) {
  checkpoint_ = checkpoint;
  next_sync_ns_ = 0;
  has_slot_ = has_measured_ = false;
}

bool CheckpointPace::update(size_t logs, double urgency, uint64_t now_ns) {
  remaining_ = logs;
  backlog_.set(logs == 0 ? 0 : checkpoint_.bytes / checkpoint_.logs * logs);
  urgency_ = std::max(urgency, disk().urgency(DiskWork::kCheckpoint));
  return disk().pacing(now_ns) && urgency_ < 1;
}

uint64_t CheckpointPace::slot_ns() const {
  return static_cast<uint64_t>(static_cast<double>(mean_sync_ns_) * (1 + (kPausePerSync * (1 - urgency_))));
}

uint64_t CheckpointPace::next_sync_ns(uint64_t now_ns) {
  if (now_ns < next_sync_ns_ || std::exchange(has_slot_, true)) return next_sync_ns_;
  // The more urgent a checkpoint is, the less it waits for the slots of others. It reserves just as much less, because
  // the queue would otherwise grow beyond one slot for each shard.
  const auto patient = [this](uint64_t ns) { return static_cast<uint64_t>(static_cast<double>(ns) * (1 - urgency_)); };
  next_sync_ns_ = now_ns + patient(disk().reserve_checkpoint_slot(now_ns, patient(slot_ns())) - now_ns);
  return next_sync_ns_;
}

// Without urgency, the syncs take half of the interval.
void CheckpointPace::on_sync_started(uint64_t now_ns, bool measured) {
  const uint64_t gap_ns = checkpoint_.spreads ? checkpoint_.interval_ns / 2 / checkpoint_.logs : 0;
  const auto calm_ns = static_cast<double>(std::min(gap_ns, kMaxSyncGapNs));
  next_sync_ns_ = now_ns + static_cast<uint64_t>(calm_ns * (1 - urgency_));
  has_slot_ = false;
  sync_began_ns_ = measured ? std::optional(now_ns) : std::nullopt;
}

void CheckpointPace::on_sync_ended(uint64_t now_ns) {
  if (!sync_began_ns_) return;
  const uint64_t took_ns = now_ns - *std::exchange(sync_began_ns_, std::nullopt);
  disk().note_busy(DiskWork::kCheckpoint, took_ns);
  // One slow sync moves the mean only a little.
  const uint64_t sample_ns = std::min(took_ns, kMaxMeasuredSyncNs);
  mean_sync_ns_ = mean_sync_ns_ == 0 ? sample_ns : ((7 * mean_sync_ns_) + std::min(sample_ns, 4 * mean_sync_ns_)) / 8;
  has_measured_ = true;
}

bool CheckpointPace::needs_shared_sync() const {
  return has_measured_ && remaining_ * slot_ns() > checkpoint_.interval_ns;
}

}  // namespace pelton::storage
