// Topic and Partition: the state that sending threads share with the loop thread.
//
// Both live as long as the producer, so pointers to them need no lock or reference count. No thread holds a topic's
// lock and a partition's lock together.
#pragma once

#include <atomic>
#include <bit>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "client/producer/batch.h"
#include "client/producer/short_lock.h"
#include "pelton/error.h"
#include "pelton/statistics.h"
#include "pelton/types.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {
struct TopicMetadata;
}

namespace pelton::client::detail::produce {

class Topic;
struct Route;

struct alignas(64) Partition {
  Partition(Topic& owner, int32_t number) : topic(owner), index(number) {}
  // Adds a finished batch to `totals`.
  void count_outcome(const Batch& batch);

  Topic& topic;
  const int32_t index;

  ShortLock mutex;  // It guards the next three fields, and `totals`.
  BatchList queue;  // Only the last batch can be open.
  size_t sticky_bytes = 0;
  bool announced = false;  // The partition is on the accumulator's list of changes.
  std::atomic<uint32_t> queued_batches{0};
  Partition* next_announced = nullptr;

  Route* route = nullptr;  // The sender creates it for the first batch.

  struct Totals {
    uint64_t taken_records = 0;  // They have left the queue.
    uint64_t delivered_records = 0;
    uint64_t delivered_bytes = 0;
    uint64_t failed_records = 0;
  } totals;
};

// One version of a topic's metadata, which never changes.
struct TopicLayout {
  std::vector<PartitionInfo> partitions;
  std::vector<int32_t> with_leader;
};

class Topic {
 public:
  Topic(std::string_view topic_name, size_t creation_order) : name(topic_name), order(creation_order) {}

  // Any thread may ask for an index below a partition count that it has seen.
  [[nodiscard]] Partition& partition(int32_t index) const { return *table_.load(std::memory_order_acquire)[index]; }
  [[nodiscard]] std::shared_ptr<const TopicLayout> layout() const;
  void add_statistics(Statistics& statistics) const;

  // The following two methods need `mutex`.
  [[nodiscard]] int32_t partition_count() const;
  // Updates `open_partitions` and wakes the waiting threads.
  void publish();

  // The following two methods are for the loop thread.
  // `infos` must not be empty.
  void set_partitions(const std::vector<PartitionInfo>& infos);
  // Returns every partition that the topic has ever had.
  [[nodiscard]] const std::vector<std::unique_ptr<Partition>>& all_partitions() const { return partitions_; }

  const std::string name;
  const size_t order;
  // The partition count, or 0 while records must not go straight to the accumulator.
  std::atomic<int32_t> open_partitions{0};
  std::atomic<Partition*> sticky{nullptr};
  std::atomic<float> compression_ratio{1};
  std::atomic<bool> used{true};  // The search for idle topics clears it.

  mutable std::mutex mutex;  // It guards the next eight fields, and the layout.
  std::condition_variable changed;
  bool known = false;  // The topic has a layout, and has not been idle since it was fetched.
  uint64_t refreshes = 0;
  Error error;  // The outcome of the last refresh.
  int32_t waiters = 0;
  size_t parked_records = 0;
  bool overflowed = false;  // try_send() has found the buffer full since the first of the parked records.
  bool refresh_posted = false;

  // The loop thread owns these fields.
  bool watched = false;
  const TopicMetadata* metadata = nullptr;
  Uuid id;
  size_t busy_routes = 0;  // This many partitions have unfinished batches.

 private:
  std::shared_ptr<const TopicLayout> layout_;
  std::vector<std::unique_ptr<Partition>> partitions_;
  std::atomic<Partition* const*> table_{nullptr};
  std::vector<std::vector<Partition*>> tables_;  // The last is current. Other threads may still read the earlier ones.
};

// Finds a topic by name without a lock. Any thread may use it.
class TopicTable {
 public:
  TopicTable();

  [[nodiscard]] Topic* find(std::string_view name) const;
  Topic& find_or_add(std::string_view name);
  [[nodiscard]] std::vector<Topic*> all() const;

 private:
  using Slots = std::vector<std::atomic<Topic*>>;  // Open addressing, at most half full.
  static void insert(Slots& slots, Topic& topic);

  std::atomic<const Slots*> slots_{nullptr};
  mutable std::mutex mutex_;
  std::vector<std::unique_ptr<Topic>> topics_;
  std::vector<std::unique_ptr<Slots>> tables_;  // The last is current. Other threads may still read the earlier ones.
};

// Every send() hashes a name, and std::hash is a call into the library that takes several times as long.
inline size_t hash_name(std::string_view name) {
  constexpr uint64_t kMultiplier = 0x9E3779B97F4A7C15U;
  uint64_t hash = 0;
  auto mix = [&](size_t at) {
    uint64_t word = 0;
    std::memcpy(&word, name.data() + at, sizeof word);
    hash = std::rotl((hash ^ word) * kMultiplier, 32);
  };
  if (name.size() < sizeof hash) {
    for (char c : name) hash = hash << 8 | static_cast<uint8_t>(c);
  } else {
    for (size_t at = 0; at + sizeof hash < name.size(); at += sizeof hash) mix(at);
    mix(name.size() - sizeof hash);
  }
  return static_cast<size_t>((hash * kMultiplier) >> 32);
}

// For names of the usual lengths, a call of memcmp() costs more than the comparison.
inline bool same_name(std::string_view a, std::string_view b) {
  constexpr size_t kWord = sizeof(uint64_t);
  if (a.size() != b.size()) return false;
  if (a.size() < kWord) return a == b;
  auto same_word = [&](size_t at) { return std::memcmp(a.data() + at, b.data() + at, kWord) == 0; };
  for (size_t at = 0; at < a.size() - kWord; at += kWord) {
    if (!same_word(at)) return false;
  }
  return same_word(a.size() - kWord);
}

inline Topic* TopicTable::find(std::string_view name) const {
  const Slots& slots = *slots_.load(std::memory_order_acquire);
  for (size_t at = hash_name(name);; ++at) {
    Topic* topic = slots[at & (slots.size() - 1)].load(std::memory_order_acquire);
    if (topic == nullptr || same_name(topic->name, name)) return topic;
  }
}

}  // namespace pelton::client::detail::produce
