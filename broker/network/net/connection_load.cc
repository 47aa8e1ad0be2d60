#include "broker/network/net/connection_load.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {
namespace {

// These costs are approximate. Placement depends mostly on their ratios.
constexpr uint64_t kForwardCostNs = 25'000;  // Two sleeping shards have to wake up.
constexpr uint64_t kReceiveCostNs = 5'000;   // This includes the system call for the responses.
constexpr uint64_t kReceiveNsPerKib = 250;
constexpr uint64_t kSendNsPerKib = 150;
constexpr uint64_t kCipherNsPerKib = 650;  // The shard's thread also does the encryption of kernel TLS.
// A higher figure comes from the fixed cost of a small request, and not from its batches.
constexpr uint64_t kMaxValidationNsPerKib = 16'000;

constexpr uint64_t kCoreLoad = 1'000'000;
constexpr uint64_t kMinHeavyLoad = kCoreLoad / 500;

uint32_t averaged_load(uint32_t previous, uint64_t cost_ns, uint64_t duration_ns) {
  const uint64_t load = std::min(cost_ns * 1000 / std::max<uint64_t>(duration_ns / 1000, 1), kCoreLoad);
  return static_cast<uint32_t>(previous == 0 ? load : (3 * uint64_t{previous} + load) / 4);
}

// Readers at the end of a log cost the owner one message for each shard, and not for each reader. A crowd of them
// therefore spreads long before its shard is the bottleneck, but a few stay with their partition.
uint64_t crowd_of(const ConnectionLoad& own) { return std::max<uint64_t>(own.forwarding, kMinHeavyLoad); }

}  // namespace

void TrafficMeter::count_produce(size_t bytes, uint64_t handler_ns) {
  const uint64_t ns_per_kib = std::min(handler_ns * 1024 / std::max<size_t>(bytes, 1), kMaxValidationNsPerKib);
  validation_ns_per_kib_ = std::min(validation_ns_per_kib_, static_cast<uint32_t>(ns_per_kib));
}

Traffic TrafficMeter::read(uint64_t now_ns) const {
  return {.duration_ns = now_ns - began_ns_,
          .received_bytes = received_bytes_,
          .sent_bytes = sent_bytes_,
          .validation_ns = validation_ns_per_kib_ == UINT32_MAX ? 0 : received_bytes_ * validation_ns_per_kib_ / 1024,
          .requests = requests_,
          .receives = receives_,
          .shared_wait = shared_wait_};
}

void ConnectionLoad::add(const Traffic& traffic, bool encrypted) {
  const uint64_t cipher = encrypted ? kCipherNsPerKib : 0;
  const uint64_t bytes_ns =
      (traffic.received_bytes * (kReceiveNsPerKib + cipher) + traffic.sent_bytes * (kSendNsPerKib + cipher)) / 1024;
  work = averaged_load(work, bytes_ns + traffic.validation_ns + traffic.receives * kReceiveCostNs, traffic.duration_ns);
  forwarding = averaged_load(forwarding, traffic.requests * kForwardCostNs, traffic.duration_ns);
  const uint64_t threshold = std::max<uint64_t>(forwarding, kMinHeavyLoad);
  reader = reader || traffic.shared_wait;
  heavy = work > (heavy ? threshold / 2 : threshold);
}

LoadEntry::LoadEntry(LoadEntry&& other) noexcept
    : shard_(std::exchange(other.shard_, nullptr)),
      total_(other.total_),
      local_(other.local_),
      reader_(other.reader_) {}

// The new value is added first, so that other shards never take a busy shard for an idle one.
void LoadEntry::set(ShardLoad& shard, uint32_t work, bool local, bool reader) {
  shard.total.fetch_add(work, std::memory_order_relaxed);
  if (local) shard.local.fetch_add(work, std::memory_order_relaxed);
  if (reader) shard.readers.fetch_add(work, std::memory_order_relaxed);
  clear();
  shard_ = &shard;
  total_ = work;
  local_ = local;
  reader_ = reader;
}

void LoadEntry::clear() {
  if (shard_ == nullptr) return;
  shard_->total.fetch_sub(total_, std::memory_order_relaxed);
  if (local_) shard_->local.fetch_sub(total_, std::memory_order_relaxed);
  if (reader_) shard_->readers.fetch_sub(total_, std::memory_order_relaxed);
  shard_ = nullptr;
}

uint64_t LoadEntry::other_total(const ShardLoad& shard) const {
  return shard.total.load(std::memory_order_relaxed) - (&shard == shard_ ? total_ : 0);
}

uint64_t LoadEntry::other_local(const ShardLoad& shard) const {
  return shard.local.load(std::memory_order_relaxed) - (&shard == shard_ && local_ ? total_ : 0);
}

uint64_t LoadEntry::other_readers(const ShardLoad& shard) const {
  return shard.readers.load(std::memory_order_relaxed) - (&shard == shard_ && reader_ ? total_ : 0);
}

// Forwarding the requests of a light connection pays only when the shard becomes the bottleneck. Even then it does not
// if the connection does far less than its average neighbour.
bool should_join(const ConnectionLoad& own, Neighbours neighbours, uint64_t alternative) {
  const uint64_t limit = alternative + alternative / 8 + own.work / 8;
  if (own.heavy) return neighbours.load <= limit + kMinHeavyLoad / 4;
  if (own.reader && neighbours.readers > alternative + crowd_of(own)) return false;
  return neighbours.load <= limit + kCoreLoad / 4 || 16 * neighbours.connections * own.work < neighbours.load;
}

bool should_leave(const ConnectionLoad& own, Neighbours neighbours, uint64_t alternative) {
  const uint64_t limit = alternative + alternative / 2 + own.work / 2;
  if (own.heavy) return neighbours.load > limit + kMinHeavyLoad / 4;
  if (own.reader && neighbours.readers > alternative + alternative / 4 + 2 * crowd_of(own)) return true;
  return neighbours.load > limit + kCoreLoad / 3 && 4 * neighbours.connections * own.work >= neighbours.load;
}

}  // namespace pelton::broker
