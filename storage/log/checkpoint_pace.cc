#include "storage/log/checkpoint_pace.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// Longer gaps between syncs would gain nothing, and retention may come to wait for the checkpoint.
constexpr uint64_t kMaxSyncGapNs = 50'000'000;

}  // namespace

void CheckpointPace::begin(const Checkpoint& checkpoint) {
  checkpoint_ = checkpoint;
  next_sync_ns_ = 0;
  has_slot_ = has_measured_ = false;
}

bool CheckpointPace::update(size_t logs, double urgency, uint64_t now_ns) {
  remaining_ = logs;
  job_.set_backlog(logs == 0 ? 0 : checkpoint_.bytes / checkpoint_.logs * logs, now_ns);
  job_.set_pressure(urgency);
  return job_.disk().pacing(now_ns) && job_.urgency() < 1;
}

uint64_t CheckpointPace::next_sync_ns(uint64_t now_ns) {
  if (now_ns >= next_sync_ns_ && !std::exchange(has_slot_, true)) next_sync_ns_ = job_.next_start_ns(now_ns);
  return next_sync_ns_;
}

// Without urgency, the syncs take half of the interval.
void CheckpointPace::on_sync_started(uint64_t now_ns, bool measured) {
  const uint64_t gap_ns = checkpoint_.spreads ? checkpoint_.interval_ns / 2 / checkpoint_.logs : 0;
  const auto calm_ns = static_cast<double>(std::min(gap_ns, kMaxSyncGapNs));
  next_sync_ns_ = now_ns + static_cast<uint64_t>(calm_ns * (1 - job_.urgency()));
  has_slot_ = false;
  sync_began_ns_ = measured ? std::optional(now_ns) : std::nullopt;
}

void CheckpointPace::on_sync_ended(uint64_t now_ns) {
  if (!sync_began_ns_) return;
  job_.record(DiskOperation::kSync, 0, *std::exchange(sync_began_ns_, std::nullopt), now_ns);
  has_measured_ = true;
}

bool CheckpointPace::needs_shared_sync() const {
  return has_measured_ && remaining_ * job_.slot_ns() > checkpoint_.interval_ns;
}

}  // namespace pelton::storage
