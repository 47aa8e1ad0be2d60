#include "broker/security/quota/bucket_table.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <cstring>

#include "reactor/base/check.h"

namespace pelton::broker::quota {
namespace {

constexpr auto kRelaxed = std::memory_order_relaxed;

uint64_t load(uint64_t& word) { return std::atomic_ref(word).load(kRelaxed); }

uint64_t mix(uint64_t value, uint64_t secret) {
  auto product = static_cast<__uint128_t>(value ^ secret) * 0x9e37'79b9'7f4a'7c15;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

}  // namespace

uint64_t add_cost(uint64_t full_at_ns, uint64_t now_ns, uint64_t cost_ns, uint64_t max_backlog_ns) {
  return std::min(std::max(full_at_ns, now_ns) + std::min(cost_ns, max_backlog_ns), now_ns + max_backlog_ns);
}

BucketTable::BucketTable(uint64_t secret, size_t sets)
    : secret_(secret), set_count_(sets), sets_(nullptr, Unmap{2 * sets * sizeof(Set)}) {
  void* zeros = ::mmap(nullptr, sets_.get_deleter().bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  CHECK(zeros != MAP_FAILED);
  sets_.reset(static_cast<Set*>(zeros));
}

void BucketTable::Unmap::operator()(Set* sets) const { ::munmap(sets, bytes); }

uint64_t BucketTable::hash(uint64_t seed, std::string_view text) const {
  uint64_t state = mix(mix(seed, secret_) + text.size(), secret_);
  for (size_t at = 0; at < text.size(); at += sizeof(uint64_t)) {
    uint64_t word = 0;
    std::memcpy(&word, text.data() + at, std::min(sizeof(word), text.size() - at));
    state = mix(mix(state + word, secret_), secret_);
  }
  return state;
}

BucketTable::Set& BucketTable::set_of(uint64_t hashed, bool chosen_by_client) {
  return sets_.get()[hashed % set_count_ + (chosen_by_client ? set_count_ : 0)];
}

// Returns null only if `insert` is false and the key could have a full bucket of its own.
uint64_t* BucketTable::find(const BucketKey& key, uint64_t now_ns, bool insert) {
  Set& set = set_of(key.id, key.chosen_by_client);
  for (size_t way = 0; way < kWays; ++way)
    if (load(set.ids[way]) == key.id) return &set.full_at_ns[way];
  for (size_t way = 0; way < kWays; ++way) {
    uint64_t id = load(set.ids[way]);
    if (id == key.id) return &set.full_at_ns[way];
    if (load(set.full_at_ns[way]) > now_ns) continue;
    if (!insert) return nullptr;
    if (std::atomic_ref(set.ids[way]).compare_exchange_strong(id, key.id, kRelaxed) || id == key.id)
      return &set.full_at_ns[way];
  }
  return &set_of(key.owner, key.chosen_by_client).overflow_full_at_ns;
}

uint64_t BucketTable::backlog_ns(const BucketKey& key, uint64_t now_ns) {
  uint64_t* bucket = find(key, now_ns, false);
  return bucket == nullptr ? 0 : std::max(load(*bucket), now_ns) - now_ns;
}

uint64_t BucketTable::charge(const BucketKey& key, uint64_t now_ns, uint64_t cost_ns, uint64_t max_backlog_ns) {
  std::atomic_ref bucket(*find(key, now_ns, true));
  uint64_t before = bucket.load(kRelaxed);
  while (true) {
    uint64_t after = std::max(before, add_cost(before, now_ns, cost_ns, max_backlog_ns));
    if (bucket.compare_exchange_weak(before, after, kRelaxed)) return after - now_ns;
  }
}

}  // namespace pelton::broker::quota
