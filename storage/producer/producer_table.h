// ProducerTable holds the producers of one log in the order of their last writes, and charges them to the budget.
//
// It evicts only idle producers without an open transaction. A table without a budget belongs to a temporary replay
// that recognizes no retry, so all its producers count as idle. One thread at a time may use a table.
//
// A replayed batch counts as written now, unless it is below the log's idle offset. A replay packs the producers that
// are in the way but not idle. See "Replayed producers" in docs/design/produce.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "reactor/core/work_budget.h"
#include "storage/producer/producer_budget.h"
#include "storage/producer/producer_entry.h"
#include "storage/producer/producer_map.h"

namespace pelton::storage {

enum class BatchSource : uint8_t {
  kLive,     // A client or a coordinator has just sent the batches.
  kCatchUp,  // The leader had committed them before this replica received them.
  kDisk,     // A load reads them, and may block.
};

struct ProducerClock {
  int64_t now_ms = 0;  // This is the broker's monotonic clock.
  int64_t wall_ms = 0;
  int64_t expiration_ms = INT64_MAX;  // This is producer.id.expiration.ms.
  bool paused = false;                // The time until the next clock makes no producer idle.
  // The remaining members describe the next batches.
  BatchSource source = BatchSource::kLive;
  int64_t min_age_ms = 0;   // They were written at least this long before `wall_ms`, which may include an outage.
  int64_t idle_offset = 0;  // The broker has seen the batches below it become idle. It is 0 without such a record.
};

class ProducerTable {
 public:
  // Beyond this many producers, idle ones are evicted even if the budget has room. That keeps snapshots small.
  static constexpr size_t kMaxIdle = 64 * 1024;

  // All other methods use the latest clock.
  void set_clock(const ProducerClock& clock);
  // Describes the batch that the next write() is for.
  void begin_batch(int64_t offset);
  // Starts to charge the table, which must be empty.
  void join(std::shared_ptr<ProducerBudget> budget);
  // Returns the table's part of the budget until its next change, for a table that is about to be replaced.
  void release_charge();

  [[nodiscard]] size_t size() const { return map_.size(); }
  [[nodiscard]] std::optional<ProducerEntry> find(int64_t id) const { return map_.find(id); }
  // Visits the producers that are not packed, which include all with an open transaction.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (size_t node = 0; node < map_.node_count(); ++node) visit(map_[node].id, map_[node].entry);
  }
  [[nodiscard]] const ProducerMap& map() const { return map_; }
  // Counts the producers that write() has added, including those that are gone.
  [[nodiscard]] size_t added() const { return added_; }

  // Returns whether the producer is known or the budget has room for it, if necessary after an eviction.
  bool admit(int64_t id);
  // Notes a write of the producer, and adds the producer even beyond the budget. It may evict others.
  ProducerEntry& write(int64_t id);
  // Adds or replaces an entry without evicting others.
  void put(int64_t id, const ProducerEntry& entry);
  void erase(int64_t id);
  // Removes the producers whose last timestamp is `expiration_ms` older than `wall_ms`, unless they have just written.
  void expire(int64_t wall_ms, int64_t expiration_ms);
  // Does the same in steps, and returns whether it has finished. `cursor` starts at -1.
  bool expire_some(int64_t wall_ms, int64_t expiration_ms, int64_t& cursor, WorkStep& step);
  // Evicts idle producers whose last write was no later than `cutoff_ms`, while the budget is above its target. It also
  // drops the oldest ones that the log would not keep anyway, and subtracts all of them from `quota`. Returns the time
  // of the next candidate's last write, or INT64_MAX without a candidate.
  int64_t evict(int64_t cutoff_ms, size_t& quota);

 private:
  using Position = ProducerMap::Position;

  void expire_at(Position position, int64_t wall_ms, int64_t expiration_ms);
  [[nodiscard]] int64_t last_write_ms(const StoredProducer& producer) const { return producer.written_ms + paused_ms_; }
  ProducerEntry& touch(Position position);
  Position oldest_node();
  int64_t oldest_write_ms();
  bool oldest_is_idle() { return oldest_write_ms() <= clock_.now_ms - ProducerBudget::kRetryWindowMs; }
  bool drop_idle_packed();
  [[nodiscard]] bool is_crowded(bool needs_room) const { return needs_room || map_.node_count() > kMaxIdle; }
  bool evict_oldest(bool needs_room);
  bool pack_oldest(bool needs_room);
  void make_room();
  void on_resized();

  ProducerMap map_;  // A producer with an open transaction may be missing from its list until its next write.
  std::unique_ptr<ProducerCharge> charge_;
  ProducerClock clock_;
  int64_t batch_age_ms_ = 0;
  int64_t paused_ms_ = 0;  // The sum of all pauses. Adding it to the stored times moves all writes past those pauses.
  size_t added_ = 0;
};

}  // namespace pelton::storage
