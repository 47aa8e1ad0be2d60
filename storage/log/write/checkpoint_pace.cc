#include "storage/log/write/checkpoint_pace.h"

#include <algorithm>
#include <utility>

#include "storage/journal/shared_journal.h"

namespace pelton::storage {
namespace {

// Longer gaps between syncs would gain nothing.
constexpr uint64_t kMaxSyncGapNs = 50'000'000;
// A sync cannot be divided into steps. Without urgency, those of all shards therefore use 1/6 of the disk's time.
constexpr double kPausePerSync = 5;
// More syncs at a time would fill the disk's queue ahead of the rounds, and take the slots of direct syncs.
constexpr size_t kMaxCheckpointSyncs = 3;
// Each commit of the file system's journal writes the inodes of all logs that have had an append since the last one.
// With many logs, several syncs therefore start together and share a commit.
constexpr size_t kLogsPerGroupedSync = 128;
constexpr size_t kMaxGroupedSyncs = 4;
// These bound the deadline.
constexpr uint64_t kMinCheckpointNs = 2'000'000'000;
constexpr uint64_t kMaxCheckpointNs = 20'000'000'000;
// A slower sync counts as this long in the mean.
constexpr uint64_t kMaxMeasuredSyncNs = 20'000'000;

}  // namespace

void CheckpointPace::begin(const Checkpoint& checkpoint, bool writes_tails, uint64_t now_ns) {
  checkpoint_ = checkpoint;
  const uint64_t for_logs_ns = checkpoint.logs_on_disk * kCheckpointIntervalPerLogNs / 5 * 4;
  const uint64_t allowed_ns = std::max(for_logs_ns, checkpoint.interval_ns / 2);
  deadline_ns_ = now_ns + std::clamp(allowed_ns, kMinCheckpointNs, kMaxCheckpointNs);
  last_start_ns_ = now_ns;
  group_ = std::clamp(checkpoint.logs_on_disk / kLogsPerGroupedSync, 1UZ, kMaxGroupedSyncs);
  // Nothing waits for the writeback of a tail, so only time can keep those of all shards apart.
  const uint64_t share_ns =
      std::max(checkpoint.interval_ns, kMinCheckpointNs) / 2 / std::max(checkpoint.logs_on_disk, 1UZ);
  tail_slot_ns_ = writes_tails ? std::min(share_ns, kMaxSyncGapNs) : 0;
  if (writes_tails) group_ = 1;
  started_ = 0;
  next_sync_ns_ = 0;
  has_slot_ = has_measured_ = false;
}

bool CheckpointPace::update(size_t logs, double urgency, uint64_t now_ns) {
  remaining_ = logs;
  backlog_.set(logs == 0 ? 0 : checkpoint_.bytes / checkpoint_.logs * logs);
  urgency_ = std::max(urgency, disk().urgency(DiskWork::kCheckpoint));
  return is_paced(now_ns) && urgency_ < 1;
}

bool CheckpointPace::is_paced(uint64_t now_ns) const {
  return disk().pacing(now_ns) && disk().takes_steps(DiskWork::kCheckpoint);
}

uint64_t CheckpointPace::slot_ns() const {
  if (tail_slot_ns_ > 0) return tail_slot_ns_;
  return static_cast<uint64_t>(static_cast<double>(mean_sync_ns_) * (1 + (kPausePerSync * (1 - urgency_))));
}

// The remaining syncs divide the remaining time. A checkpoint that is late does not catch up in one burst.
uint64_t CheckpointPace::latest_start_ns() const {
  const uint64_t left_ns = std::max(deadline_ns_, last_start_ns_ + (kMinCheckpointNs / 4)) - last_start_ns_;
  const double gap_ns = static_cast<double>(left_ns) * (1 - urgency_) / static_cast<double>(std::max(remaining_, 1UZ));
  return last_start_ns_ + (static_cast<uint64_t>(gap_ns) * group_);
}

size_t CheckpointPace::max_syncs() const { return std::max(group_, kMaxCheckpointSyncs); }

uint64_t CheckpointPace::next_sync_ns(uint64_t now_ns, bool overlaps) {
  if (started_ % group_ != 0) return now_ns;
  const uint64_t latest_ns = latest_start_ns();
  if (overlaps || latest_ns <= now_ns) return latest_ns;
  if (now_ns < next_sync_ns_ || std::exchange(has_slot_, true)) return std::min(next_sync_ns_, latest_ns);
  // The more urgent a checkpoint is, the less it waits for the slots of others. It reserves just as much less, because
  // the queue would otherwise grow beyond one slot for each shard.
  const auto patient = [this](uint64_t ns) { return static_cast<uint64_t>(static_cast<double>(ns) * (1 - urgency_)); };
  next_sync_ns_ = now_ns + patient(disk().reserve_checkpoint_slot(now_ns, patient(slot_ns() * group_)) - now_ns);
  return std::min(next_sync_ns_, latest_ns);
}

// Without urgency, the syncs take half of the interval.
void CheckpointPace::on_sync_started(uint64_t now_ns, bool measured) {
  const uint64_t gap_ns = checkpoint_.spreads ? checkpoint_.interval_ns / 2 / checkpoint_.logs : 0;
  const auto calm_ns = static_cast<double>(std::min(gap_ns, kMaxSyncGapNs));
  next_sync_ns_ = now_ns + (static_cast<uint64_t>(calm_ns * (1 - urgency_)) * group_);
  ++started_;
  last_start_ns_ = now_ns;
  has_slot_ = false;
  if (measured) sync_began_ns_ = now_ns;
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

bool CheckpointPace::would_be_late() const { return has_measured_ && remaining_ * slot_ns() > checkpoint_.interval_ns; }

}  // namespace pelton::storage
