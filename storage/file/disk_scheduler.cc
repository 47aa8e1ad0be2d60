#include "storage/file/disk_scheduler.h"

#include <algorithm>

namespace pelton::storage {
namespace {

constexpr uint64_t kPacedForNs = 10'000'000'000;
// This bounds the wait for a slot. Beyond it, slots overlap.
constexpr uint64_t kMaxReservedNs = 1'000'000'000;
constexpr uint64_t kSpaceSampleNs = 250'000'000;
// Work gets more urgent when the free space falls below 1/8 of the disk and below this size.
constexpr uint64_t kAmpleSpaceBytes = uint64_t{16} << 30;
constexpr uint64_t kMinTypicalSyncNs = 10'000;

}  // namespace

// The store is skipped most of the time, so that shards do not take the cache line from each other.
void DiskScheduler::note_waiting_clients(uint64_t now_ns) {
  if (pacing_until_ns_.load(std::memory_order_relaxed) > now_ns + (kPacedForNs / 2)) return;
  pacing_until_ns_.store(now_ns + kPacedForNs, std::memory_order_relaxed);
}

// The estimate falls three times as fast as it rises, so it settles at the lower quartile. A lost update is harmless.
void DiskScheduler::note_client_sync(uint64_t took_ns) {
  const uint64_t typical = typical_sync_ns();
  const uint64_t step = typical / 128;
  typical_sync_ns_.store(took_ns > typical ? typical + step : std::max(typical - (3 * step), kMinTypicalSyncNs),
                         std::memory_order_relaxed);
}

void DiskScheduler::sample_space(FileSystem& files, uint64_t now_ns) {
  uint64_t due_ns = next_space_sample_ns_.load(std::memory_order_relaxed);
  if (now_ns < due_ns || !next_space_sample_ns_.compare_exchange_strong(due_ns, now_ns + kSpaceSampleNs)) return;
  const Result<FileSystemSpace> space = files.space(directory_);
  if (!space || space->total_bytes == 0) return;
  const double ample = std::min(static_cast<double>(space->total_bytes) / 8, static_cast<double>(kAmpleSpaceBytes));
  const double missing = 1 - (static_cast<double>(space->usable_bytes) / ample);
  // The full pace is reached while 1/4 of that space is left.
  space_urgency_.store(std::clamp(missing / 0.75, 0.0, 1.0), std::memory_order_relaxed);
}

DiskScheduler::Totals DiskScheduler::totals(DiskWork kind) const {
  const Account& account = accounts_[std::to_underlying(kind)];
  return {account.backlog_bytes.load(std::memory_order_relaxed), account.busy_ns.load(std::memory_order_relaxed)};
}

uint64_t DiskScheduler::reserve(uint64_t now_ns, uint64_t slot_ns) {
  uint64_t until_ns = reserved_until_ns_.load(std::memory_order_relaxed);
  uint64_t start_ns = 0;
  do start_ns = std::clamp(until_ns, now_ns, now_ns + kMaxReservedNs);
  while (!reserved_until_ns_.compare_exchange_weak(until_ns, start_ns + slot_ns, std::memory_order_relaxed));
  return start_ns;
}

}  // namespace pelton::storage
