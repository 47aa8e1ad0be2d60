#include "client/producer/partitioner.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <vector>

#include "client/producer/wait_budget.h"

namespace pelton::client::detail::produce {
namespace {

// librdkafka and Sarama take the absolute value of the hash as a signed number.
uint32_t absolute_fnv1a(std::string_view key) {
  uint32_t hash = 2'166'136'261U;
  for (char byte : key) hash = (hash ^ static_cast<uint8_t>(byte)) * 16'777'619U;
  return hash > INT32_MAX ? 0U - hash : hash;
}

}  // namespace

std::optional<int32_t> partition_by_rule(KeyRule rule, NullableBytes key, int32_t partition_count) {
  using enum KeyRule;
  const std::string_view bytes = key.value_or("");
  uint64_t hash = 0;
  if (rule == kMurmur2 || (rule == kMurmur2Random && key)) {
    hash = static_cast<uint32_t>(murmur2(bytes) & INT32_MAX);
  } else if (rule == kConsistent || (rule == kConsistentRandom && !bytes.empty())) {
    hash = crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
  } else if (rule == kFnv1a || (rule == kFnv1aRandom && key)) {
    hash = absolute_fnv1a(bytes);
  } else {
    return std::nullopt;
  }
  return static_cast<int32_t>(hash % static_cast<uint32_t>(partition_count));
}

// Kafka gives each partition the weight "longest queue + 1 - own queue". Here the same rule applies to a random sample,
// which is the whole topic if that is small.
Partition& StickyPartitioner::choose(const Topic& topic, uint64_t now_ns) {
  constexpr size_t kSampleSize = 8;
  std::shared_ptr<const TopicLayout> layout = topic.layout();
  const std::vector<int32_t>& candidates = layout->with_leader;
  if (candidates.empty()) return topic.partition(static_cast<int32_t>(random_below(layout->partitions.size())));
  auto any = [&] { return candidates[random_below(candidates.size())]; };
  if (!config_.adaptive_partitioning) return topic.partition(any());

  std::array<Partition*, kSampleSize> sample{};
  std::array<uint64_t, kSampleSize> queued{};
  size_t count = 0;
  for (size_t i = 0; i < std::min(kSampleSize, candidates.size()); ++i) {
    int32_t index = candidates.size() <= kSampleSize ? candidates[i] : any();
    if (unavailable(layout->partitions[static_cast<size_t>(index)].leader, now_ns)) continue;
    sample[count] = &topic.partition(index);
    queued[count] = sample[count]->queued_batches.load(std::memory_order_relaxed);
    ++count;
  }
  if (count == 0) return topic.partition(any());

  uint64_t ceiling = std::ranges::max(queued) + 1;
  uint64_t total = 0;
  for (size_t i = 0; i < count; ++i) total += ceiling - queued[i];
  size_t chosen = 0;
  for (uint64_t point = random_below(total); point >= ceiling - queued[chosen]; ++chosen) {
    point -= ceiling - queued[chosen];
  }
  return *sample[chosen];
}

void StickyPartitioner::set_stalled(int32_t broker, bool stalled, uint64_t now_ns) {
  if (config_.availability_timeout_ms == 0) return;
  std::lock_guard lock(mutex_);
  if (stalled) {
    stalled_since_ns_.try_emplace(broker, now_ns);
  } else {
    stalled_since_ns_.erase(broker);
  }
}

bool StickyPartitioner::unavailable(int32_t broker, uint64_t now_ns) {
  if (config_.availability_timeout_ms == 0) return false;
  std::lock_guard lock(mutex_);
  auto found = stalled_since_ns_.find(broker);
  return found != stalled_since_ns_.end() && now_ns > found->second + ns_of_ms(config_.availability_timeout_ms);
}

// This is splitmix64 on an atomic counter, because Io::random() is only for the loop thread.
uint64_t StickyPartitioner::random_below(uint64_t bound) {
  uint64_t mixed = random_state_.fetch_add(0x9E3779B97F4A7C15U, std::memory_order_relaxed);
  mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9U;
  mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EBU;
  return (mixed ^ (mixed >> 31)) % bound;
}

}  // namespace pelton::client::detail::produce
