#include "storage/file/disk_job.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace pelton::storage {
namespace {

// Without urgency, all jobs together use 1/6 of the disk's time.
constexpr double kPausePerStep = 5;
// A step should take this part of a client's sync, because that sync may wait for it and then flushes its data.
constexpr double kStepPerSync = 0.5;
constexpr double kMinStepNs = 100'000;
constexpr double kMaxStepNs = 20'000'000;
// Cached and clean ranges make the disk look fast, so the measurements can enlarge a step only this much.
constexpr double kMaxStepGrowth = 8;
// At full urgency, a step is 2^4 times as large. Clients notice shorter pauses less, so most of that growth comes late.
constexpr double kUrgentStepExponent = 4;
constexpr uint64_t kMaxPauseNs = 250'000'000;
constexpr uint64_t kLagIntervalNs = 1'000'000'000;
constexpr double kLagUrgencyStep = 1.0 / 8;

// One slow operation, such as the read of a bad sector, moves the mean only a little.
double next_mean(double mean, double sample) {
  return mean == 0 ? sample : mean + ((std::min(sample, 4 * mean) - mean) / 8);
}

// Retention waits for checkpoints and uploads.
bool frees_space(DiskWork kind) {
  using enum DiskWork;
  return kind == kDeletion || kind == kCompaction || kind == kCheckpoint || kind == kTiering;
}

}  // namespace

DiskJob::DiskJob(std::shared_ptr<DiskScheduler> disk, DiskWork kind) : disk_(std::move(disk)), kind_(kind) {}

DiskJob::~DiskJob() { account().backlog_bytes.fetch_sub(backlog_bytes_, std::memory_order_relaxed); }

DiskScheduler::Account& DiskJob::account() const { return disk_->accounts_[std::to_underlying(kind_)]; }

// The job keeps up if new work replaces less than 3/4 of the work that it does.
void DiskJob::set_backlog(uint64_t bytes, uint64_t now_ns) {
  if (bytes != backlog_bytes_) {
    account().backlog_bytes.fetch_add(bytes - std::exchange(backlog_bytes_, bytes), std::memory_order_relaxed);
  }
  drained_in_interval_ = drained_in_interval_ || bytes == 0;
  if (now_ns < interval_began_ns_ + kLagIntervalNs) return;
  const uint64_t intervals = (now_ns - std::exchange(interval_began_ns_, now_ns)) / kLagIntervalNs;
  const bool shrinks = bytes + (bytes_in_interval_ / 4) <= backlog_before_interval_;
  if (drained_in_interval_ || shrinks) {
    lag_urgency_ = std::max(lag_urgency_ - (kLagUrgencyStep * static_cast<double>(intervals)), 0.0);
  } else if (bytes_in_interval_ > 0) {
    const bool far_behind = bytes > backlog_before_interval_ + bytes_in_interval_;
    lag_urgency_ = std::min(lag_urgency_ + (kLagUrgencyStep * (far_behind ? 2 : 1)), 1.0);
  }
  backlog_before_interval_ = bytes;
  bytes_in_interval_ = 0;
  drained_in_interval_ = bytes == 0;
}

double DiskJob::urgency() const {
  const double for_space = frees_space(kind_) ? disk_->space_urgency_.load(std::memory_order_relaxed) : 0;
  return std::min(std::max({pressure_, lag_urgency_, for_space}), 1.0);
}

double DiskJob::step_scale() const { return std::exp2(kUrgentStepExponent * urgency() * urgency()); }

double DiskJob::target_step_ns() const {
  return std::clamp(static_cast<double>(disk_->typical_sync_ns()) * kStepPerSync, kMinStepNs, kMaxStepNs) *
         step_scale();
}

double DiskJob::pause_factor() const { return kPausePerStep * (1 - urgency()); }

uint64_t DiskJob::slot_ns() const { return static_cast<uint64_t>(mean_step_ns_ * (1 + pause_factor())); }

// Half of a step counts as a whole, because operations rarely have exactly the size of a step.
bool DiskJob::step_complete() const { return step_progress_ >= 0.5; }

uint64_t DiskJob::next_start_ns(uint64_t now_ns) {
  if (!step_complete()) return now_ns;
  step_progress_ = 0;
  const auto took_ns = static_cast<double>(std::exchange(step_ns_, 0));
  if (took_ns > 0) mean_step_ns_ = next_mean(mean_step_ns_, std::min(took_ns, kMaxStepNs));
  if (!disk_->pacing(now_ns)) return now_ns;
  // The more urgent a job is, the less it waits for the slots of others. It reserves just as much less, because the
  // queue would otherwise grow beyond one slot for each job.
  const double patience = 1 - urgency();
  const auto reserved_ns = static_cast<uint64_t>(static_cast<double>(slot_ns()) * patience);
  const auto queue_ns = static_cast<double>(disk_->reserve(now_ns, reserved_ns) - now_ns);
  // This pause follows a step that was longer than its slot, and it delays no other job.
  const uint64_t pause_ns = std::min(static_cast<uint64_t>(took_ns * pause_factor()), kMaxPauseNs);
  return std::max(now_ns + static_cast<uint64_t>(queue_ns * patience), step_ended_ns_ + pause_ns);
}

uint64_t DiskJob::step_bytes(DiskOperation operation) const {
  const uint64_t unit = disk_->min_step_bytes() / 2;
  const auto smallest = static_cast<double>(disk_->min_step_bytes());
  const double ns_per_byte = ns_per_byte_[std::to_underlying(operation)];
  const double wanted = ns_per_byte > 0 ? target_step_ns() / ns_per_byte : smallest * step_scale();
  return static_cast<uint64_t>(std::clamp(wanted, smallest, smallest * kMaxStepGrowth * step_scale())) / unit * unit;
}

void DiskJob::record(DiskOperation operation, uint64_t bytes, uint64_t began_ns, uint64_t ended_ns) {
  const uint64_t took_ns = ended_ns - began_ns;
  const double of_bytes = static_cast<double>(bytes) / static_cast<double>(step_bytes(operation));
  const double of_time = static_cast<double>(took_ns) / target_step_ns();
  step_progress_ += operation == DiskOperation::kSync ? 1 : std::max(of_bytes, of_time);
  step_ns_ += took_ns;
  step_ended_ns_ = ended_ns;
  bytes_in_interval_ += bytes;
  account().busy_ns.fetch_add(took_ns, std::memory_order_relaxed);
  // The time of a small operation says little about a large one.
  if (bytes < disk_->min_step_bytes() / 2) return;
  double& ns_per_byte = ns_per_byte_[std::to_underlying(operation)];
  ns_per_byte = next_mean(ns_per_byte, static_cast<double>(took_ns) / static_cast<double>(bytes));
}

}  // namespace pelton::storage
