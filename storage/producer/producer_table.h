// ProducerTable holds the producers of one log in the order of their last writes, and charges them to the budget.
//
// It evicts only idle producers without an open transaction. A table without a budget belongs to a temporary replay
// that recognizes no retry, so all its producers count as idle. One thread at a time may use a table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/work_budget.h"
#include "storage/producer/producer_budget.h"
#include "storage/producer/producer_entry.h"

namespace pelton::storage {

struct ProducerClock {
  int64_t now_ms = 0;  // This is the broker's monotonic clock.
  int64_t wall_ms = 0;
  // The next batches are historic if they come from the disk or were committed before this replica received them. The
  // broker then knows only their minimum age.
  bool historic = false;
  int64_t min_age_ms = 0;
};

class ProducerTable {
 public:
  // Beyond this many producers, idle ones are evicted even if the budget has room. That keeps snapshots small.
  static constexpr size_t kMaxIdle = 64 * 1024;

  // All other methods use the latest clock.
  void set_clock(const ProducerClock& clock) { clock_ = clock; }
  // Starts to charge the table. Its producers come from a snapshot, and count as written at the time of the clock.
  void join(std::shared_ptr<ProducerBudget> budget);
  // Returns the table's part of the budget until its next change, for a table that is about to be replaced.
  void release_charge();

  [[nodiscard]] size_t size() const { return nodes_.size(); }
  [[nodiscard]] const ProducerEntry* find(int64_t id) const;
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const auto& [id, node] : nodes_) visit(id, node.entry);
  }

  // Returns whether the producer is known or the budget has room for it, if necessary after an eviction.
  bool admit(int64_t id);
  // Notes a write of the producer, and adds the producer even beyond the budget. It may evict others.
  ProducerEntry& write(int64_t id);
  // Adds or replaces an entry without evicting others.
  void put(int64_t id, const ProducerEntry& entry);
  void erase(int64_t id);
  // Removes the producers whose last timestamp is `expiration_ms` older than `wall_ms`, unless they have just written.
  void expire(int64_t wall_ms, int64_t expiration_ms);
  // Does the same in steps, and returns whether it has finished. `next_id` starts at -1. If the table is rehashed
  // between two steps, some producers may stay until the next pass.
  bool expire_some(int64_t wall_ms, int64_t expiration_ms, int64_t& next_id, WorkStep& step);
  // Evicts idle producers whose last write was no later than `cutoff_ms`, while the budget is above its target, and
  // subtracts them from `quota`. Returns the time of the next candidate's last write, or INT64_MAX without a candidate.
  int64_t evict(int64_t cutoff_ms, size_t& quota);

 private:
  // A node of the hash table fills an allocation of 192 bytes.
  struct Node : ListHook<> {
    int64_t id = -1;
    ProducerEntry entry;
    int64_t written_ms = 0;
  };

  [[nodiscard]] bool has_expired(const Node& node, int64_t wall_ms, int64_t expiration_ms) const;
  void stamp(Node& node) const;
  void touch(Node& node);
  int64_t oldest_write_ms();
  bool evict_oldest();
  bool repeat_eviction();
  void make_room(size_t max_evictions);
  void on_resized();

  std::unordered_map<int64_t, Node> nodes_;
  IntrusiveList<Node> by_age_;  // A producer with an open transaction may be missing until its next write.
  std::unique_ptr<ProducerCharge> charge_;
  ProducerClock clock_;
};

}  // namespace pelton::storage
