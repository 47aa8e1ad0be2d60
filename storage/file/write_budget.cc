#include "storage/file/write_budget.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// A writer keeps most of the disk's speed only if the horizon is long beside the fixed cost of a sync.
constexpr uint64_t kSyncsPerHorizon = 10;
// A sample of the speed fades while the disk writes this many bounds. The first bound is as many times the smallest
// one, which assumes 100 MB/s.
constexpr uint64_t kMeasuredBounds = 4;
// The bound grows until each busy log has 256 KiB for its sync. With less than 1/6 of that, the logs use the journal
// anyway, and a larger bound would only lengthen its queue.
constexpr uint64_t kLogsPerMinBound = 4;
constexpr uint64_t kMaxLogShortfall = 6;
// Small writers may use 1/4 of the disk's speed beyond the bound. Copies keep 1/4 of the bound beside live writes.
constexpr uint64_t kShareDivisor = 4;

}  // namespace

void WriteBudget::set_min_bound(uint64_t bytes) {
  min_bound_ = bytes;
  bound_ = kMeasuredBounds * bytes;
  measured_bytes_ = static_cast<double>(bound());
  measured_ns_ = kMinHorizonNs;
  ns_per_byte_ = measured_ns_ / measured_bytes_;
}

uint64_t WriteBudget::horizon_ns() const {
  return std::clamp(kSyncsPerHorizon * unloaded_sync_ns_.load(std::memory_order_relaxed), kMinHorizonNs, kMaxHorizonNs);
}

uint64_t WriteBudget::unwritten_bytes() const { return accounts_[0].unwritten_bytes + accounts_[1].unwritten_bytes; }

// The writeback of copies gives way to clients, so its backlog must not hold them up.
uint64_t WriteBudget::used_bytes(WriteClass kind) const {
  const uint64_t own = accounts_[std::to_underlying(kind)].unwritten_bytes;
  return kind == WriteClass::kLive ? own : std::min(unwritten_bytes(), kShareDivisor * own);
}

uint64_t WriteBudget::time_for(uint64_t bytes) const {
  return static_cast<uint64_t>(static_cast<double>(bytes) * ns_per_byte_.load(std::memory_order_relaxed));
}

// Only a disk with a backlog shows its speed. The loops of the shards differ a little in their times.
void WriteBudget::report(WriteClass kind, uint64_t from_bytes, uint64_t to_bytes, uint64_t written_bytes,
                         uint64_t now_ns) {
  const uint64_t before = unwritten_bytes();
  const bool is_progress = before == 0 || written_bytes > 0;
  if (is_progress) {
    const uint64_t since_ns = progress_ns_.exchange(now_ns, std::memory_order_relaxed);
    if (2 * before >= bound()) measure(written_bytes, now_ns - std::min(now_ns, since_ns));
    drain_ns_ = drain_ns(std::max(before + to_bytes, from_bytes) - from_bytes);
  }
  accounts_[std::to_underlying(kind)].unwritten_bytes += to_bytes - from_bytes;
}

void WriteBudget::measure(uint64_t written_bytes, uint64_t took_ns) {
  unmeasured_ns_ += took_ns;
  unmeasured_bytes_ += written_bytes;
  if (measuring_.exchange(true)) return;
  // No sample weighs more than one bound, so none can raise the speed much.
  const auto all_bytes = static_cast<double>(unmeasured_bytes_.exchange(0));
  const double bytes = std::min(all_bytes, static_cast<double>(bound()));
  const double took = static_cast<double>(unmeasured_ns_.exchange(0)) * (bytes < all_bytes ? bytes / all_bytes : 1);
  const double kept = 1 / (1 + (bytes / kMeasuredBounds / static_cast<double>(bound())));
  measured_bytes_ = (measured_bytes_ * kept) + bytes;
  // The second term limits the speed to 100 GB/s, because a sample can seem to take no time.
  measured_ns_ = (measured_ns_ * kept) + std::max(took, bytes / 100);
  const double ns_per_byte = measured_ns_ / measured_bytes_;
  ns_per_byte_.store(ns_per_byte, std::memory_order_relaxed);
  measured_logs_ = std::max(measured_logs_ * kept, static_cast<double>(logs_));
  const uint64_t for_logs_ns = time_for(static_cast<uint64_t>(measured_logs_) * (min_bound_ / kLogsPerMinBound));
  const uint64_t wanted_ns = for_logs_ns <= kMaxLogShortfall * kMaxHorizonNs ? for_logs_ns : 0;
  const auto bound_ns = static_cast<double>(std::clamp(wanted_ns, horizon_ns(), kMaxHorizonNs));
  bound_ = std::max(static_cast<uint64_t>(bound_ns / ns_per_byte), min_bound_);
  measuring_ = false;
}

// A sync that has run beside a backlog would lengthen the horizon, and so the next backlog. A lost update is harmless.
void WriteBudget::note_sync(uint64_t took_ns, uint64_t now_ns) {
  if (unwritten_bytes() > 0 || progress_ns_.load(std::memory_order_relaxed) + took_ns >= now_ns) return;
  const uint64_t usual_ns = unloaded_sync_ns_.load(std::memory_order_relaxed);
  const uint64_t next_ns = took_ns < usual_ns ? (usual_ns + took_ns) / 2 : std::min(took_ns, usual_ns + (usual_ns / 8));
  unloaded_sync_ns_.store(usual_ns == 0 ? took_ns : next_ns, std::memory_order_relaxed);
}

uint64_t WriteBudget::take_ticket(WriteClass kind, uint64_t bytes) {
  return accounts_[std::to_underlying(kind)].taken_bytes.fetch_add(bytes);
}

void WriteBudget::return_ticket(WriteClass kind, uint64_t bytes) {
  accounts_[std::to_underlying(kind)].returned_bytes += bytes;
}

// The first in line may exceed the bound with one batch. The others have to leave room for all who are ahead.
bool WriteBudget::has_room(WriteClass kind, uint64_t bytes, uint64_t ticket) const {
  const Account& account = accounts_[std::to_underlying(kind)];
  const uint64_t returned = account.returned_bytes;
  const uint64_t ahead = std::max(std::min(ticket, account.taken_bytes.load()), returned) - returned;
  return used_bytes(kind) + (ahead > 0 ? ahead + bytes : 1) <= bound();
}

// This is a token bucket that holds the tokens of 1/4 of the bound.
bool WriteBudget::take_reserve(uint64_t bytes, uint64_t now_ns) {
  const uint64_t cost_ns = kShareDivisor * time_for(bytes);
  const uint64_t limit_ns = now_ns + time_for(bound());
  uint64_t until_ns = reserve_used_until_ns_.load(std::memory_order_relaxed);
  uint64_t next_ns = 0;
  do {
    next_ns = std::max(until_ns, now_ns) + cost_ns;
    if (next_ns > limit_ns) return false;
  } while (!reserve_used_until_ns_.compare_exchange_weak(until_ns, next_ns, std::memory_order_relaxed));
  return true;
}

}  // namespace pelton::storage
