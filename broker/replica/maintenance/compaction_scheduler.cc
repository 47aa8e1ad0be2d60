#include "broker/replica/maintenance/compaction_scheduler.h"

#include <algorithm>
#include <utility>

#include "broker/core/config/config_layers.h"
#include "broker/core/config/resources.h"

namespace pelton::broker {
namespace {

constexpr size_t kShardsPerDefaultCleaner = 4;
// More threads would leave each round less than 32 MiB of the default key memory.
constexpr size_t kMaxDefaultCleaners = 4;
constexpr size_t kCleanersWithFewShards = 16;
// Besides its key map, a round holds I/O buffers and one decompressed batch.
constexpr size_t kMemoryPerCleaner = size_t{256} << 20;

std::unique_ptr<HelperContext> make_cleaner_context(const std::atomic<bool>& /*stopping*/) {
  return std::make_unique<HelperContext>();
}

}  // namespace

CompactionLimits compaction_limits(const BrokerConfig& config, size_t shards) {
  const MemoryBudgets budgets = memory_budgets(config, shards);
  auto threads = static_cast<size_t>(config.log_cleaner_threads);
  if (text_of(config.layers, "log.cleaner.threads") == nullptr) {
    threads = std::max(threads, std::min(shards / kShardsPerDefaultCleaner, kMaxDefaultCleaners));
  }
  threads = std::min({threads, std::max(shards, kCleanersWithFewShards), budgets.memory / kMemoryPerCleaner});
  return {.threads = std::max<size_t>(threads, 1), .key_bytes = budgets.compaction_keys};
}

double CompactionThrottle::charge(uint64_t bytes, uint64_t began_ns, double bytes_per_second) {
  const std::lock_guard lock(mutex_);
  advance(began_ns, bytes_per_second);
  return charged_ += static_cast<double>(bytes);
}

uint64_t CompactionThrottle::delay_ns(double position, uint64_t now_ns, double bytes_per_second) {
  const std::lock_guard lock(mutex_);
  advance(now_ns, bytes_per_second);
  return static_cast<uint64_t>(std::clamp((position - covered_) / std::max(bytes_per_second, 1.0), 0.0, 1.0) * 1e9);
}

void CompactionThrottle::advance(uint64_t now_ns, double bytes_per_second) {
  if (now_ns <= advanced_ns_) return;
  const double seconds = static_cast<double>(now_ns - advanced_ns_) / 1e9;
  covered_ = std::min(charged_, covered_ + seconds * std::max(bytes_per_second, 1.0));
  advanced_ns_ = now_ns;
}

CompactionScheduler::CompactionScheduler(std::span<const storage::DiskHealth* const> disks, size_t shards,
                                         bool has_threads)
    : shards_(shards), has_threads_(has_threads), disks_(disks.size()) {
  for (size_t index = 0; index < disks.size(); ++index) disks_[index].health = disks[index];
}

CompactionScheduler::Permit CompactionScheduler::request(size_t disk, uint64_t copy_bytes) {
  const std::lock_guard lock(mutex_);
  return waiting_.insert(waiting_.end(), Entry{.disk = disk, .copy_bytes = copy_bytes});
}

bool CompactionScheduler::poll(Permit permit, const CompactionLimits& limits, uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  if (permit->worker == nullptr) grant_waiting(limits, now_ns);
  return permit->worker != nullptr;
}

void CompactionScheduler::grant_waiting(const CompactionLimits& limits, uint64_t now_ns) {
  max_key_bytes_ = limits.key_bytes;
  const size_t share = limits.key_bytes / limits.threads;
  for (Disk& disk : disks_) {
    disk.stalled = disk.rounds > 0 && disk.health->has_stopped(storage::patience::kCleaner, now_ns);
    disk.deferred = false;
  }
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto permit = next++;
    Disk& disk = disks_[permit->disk];
    if (disk.rounds > 0 && copy_bytes_ + permit->copy_bytes > disk.usable_bytes / 2) disk.deferred = true;
    if (disk.stalled || disk.deferred) continue;
    if (std::ranges::all_of(disks_, [](const Disk& each) { return each.rounds == 0 || each.stalled; })) {
      key_bytes_ += share;  // One round may exceed the limits, so that a hung disk cannot stop the others.
    } else if (running_.size() >= limits.threads || !take_key_bytes(share)) {
      return;
    }
    grant(permit, share);
  }
}

void CompactionScheduler::grant(Permit permit, size_t key_bytes) {
  const auto free = std::ranges::find(workers_, false, &Worker::in_use);
  permit->worker = free != workers_.end() ? &*free : &workers_.emplace_back();
  permit->worker->in_use = true;
  permit->key_bytes = key_bytes;
  copy_bytes_ += permit->copy_bytes;
  ++disks_[permit->disk].rounds;
  running_.splice(running_.end(), waiting_, permit);
}

void CompactionScheduler::release(Permit permit) {
  const std::lock_guard lock(mutex_);
  if (permit->worker == nullptr) {
    waiting_.erase(permit);
    return;
  }
  permit->worker->in_use = false;
  key_bytes_ -= permit->key_bytes;
  copy_bytes_ -= permit->copy_bytes;
  if (Disk& disk = disks_[permit->disk]; --disk.rounds == 0) disk.usable_bytes = 0;
  running_.erase(permit);
}

bool CompactionScheduler::submit(Permit permit, Shard& origin, HelperJob& job, const HelperTurn& turn) const {
  std::unique_ptr<HelperThreads>& thread = permit->worker->thread;
  if (thread == nullptr) {
    thread = std::make_unique<HelperThreads>(shards_, HelperThreads::Options{.threads = has_threads_ ? 1 : 0},
                                             &make_cleaner_context);
  }
  if (thread->submit(origin, job, turn)) return true;
  thread.reset();  // It may have been created while the process had no descriptor left.
  return false;
}

std::vector<std::unique_ptr<HelperThreads>> CompactionScheduler::take_idle_threads() {
  const std::lock_guard lock(mutex_);
  std::vector<std::unique_ptr<HelperThreads>> idle;
  for (Worker& worker : workers_) {
    if (!worker.in_use && worker.thread != nullptr) idle.push_back(std::move(worker.thread));
  }
  return idle;
}

bool CompactionScheduler::reserve_keys(Permit permit, size_t bytes) {
  if (bytes > permit->key_bytes && !take_key_bytes(bytes - permit->key_bytes)) return false;
  permit->key_bytes = std::max(permit->key_bytes, bytes);
  permit->used_key_bytes = bytes;
  return true;
}

void CompactionScheduler::trim_keys(Permit permit, const CompactionLimits& limits) {
  const size_t kept = std::clamp(limits.key_bytes / limits.threads, permit->used_key_bytes, permit->key_bytes);
  key_bytes_ -= permit->key_bytes - kept;
  permit->key_bytes = kept;
}

bool CompactionScheduler::take_key_bytes(size_t bytes) {
  for (size_t used = key_bytes_; used + bytes <= max_key_bytes_;) {
    if (key_bytes_.compare_exchange_weak(used, used + bytes)) return true;
  }
  return false;
}

}  // namespace pelton::broker
