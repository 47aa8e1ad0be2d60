// ProducerLog keeps the producer state of a log, and the ascending offsets of its .snapshot files.
//
// A new snapshot replaces all others that are not at the start of a segment.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "storage/log/core/log.h"
#include "storage/log/core/segment_list.h"
#include "storage/producer/idle_offset.h"
#include "storage/producer/producer_state.h"

namespace pelton::storage {

class ProducerLog {
 public:
  void begin_empty(const ShardStorage& storage);
  void note_found_snapshots(const std::vector<int64_t>& offsets) { snapshots_ = offsets; }
  // Builds the state from the newest valid snapshot and the batches after it. The call blocks.
  Status load(Log::Parts& log);
  // Takes the state from a valid snapshot at the log's written end instead.
  void restore(const Log::Parts& log, Bytes snapshot);
  // It is false only during recovery.
  bool loaded() const { return state_ != nullptr; }
  ProducerState& state() const { return *state_; }
  // Applies the batch at `position`, adds an abort to the transaction index, and returns the transaction that it ends.
  Result<std::optional<CompletedTransaction>> apply(const proto::BatchView& batch, Segment& segment, uint64_t position);

  // These two set the clock of the table: for a running log, or for a scan of the segment, which blocks.
  ProducerTable& table_at(const Log::Parts& log, int64_t wall_ms, bool historic = false);
  void begin_scan(const Log::Parts& log, const Segment& segment);
  // Call when a client has repeated the stored batch at `offset`. Its producer then counts as having just written it.
  void renew(const Log::Parts& log, int64_t wall_ms, int64_t producer_id, int64_t offset);
  // Drops the expired producers of a small table. Those of a large one are left to ActiveProducers::expire().
  void expire(const Log::Parts& log, int64_t wall_ms);
  // Returns the budget for a load that replaces this log, so that its producers are not counted twice.
  std::shared_ptr<ProducerBudget> hand_over_budget(const ShardStorage& storage);

  // See ActiveProducers::idle_offset(). A load needs the offset of the previous run, or of the log that it replaces.
  int64_t idle_offset() const { return idle_.offset(); }
  void set_idle_offset(int64_t offset) { idle_ = IdleOffset(offset); }
  // Call it when the offsets from `end` on may be assigned again.
  void limit_idle_offset(int64_t end) { set_idle_offset(std::min(idle_offset(), end)); }
  // These two follow the leader's offset while its batches are queued, and return when batches leave the queue
  // unwritten.
  void raise_idle_offset(int64_t offset) { idle_.set(std::max(idle_.offset(), offset)); }
  void lower_idle_offset(int64_t end) { idle_.set(std::min(idle_.offset(), end)); }
  void sample_idle_offset(const Log::Parts& log);

  const std::vector<int64_t>& snapshots() const { return snapshots_; }
  bool needs_snapshot(int64_t log_end) const { return last_snapshot_ != log_end && log_end > 0; }
  // Renames the previous snapshot to `offset` if neither has a producer, and returns whether it did. That costs less
  // than creating one file and deleting another.
  bool reuse_empty_snapshot(const Log::Parts& log, int64_t offset);
  // A roll calls these two before and after its worker writes the snapshot.
  std::vector<int64_t> snapshots_replaced_by(const SegmentList& segments, int64_t offset) const;
  void note_snapshot(int64_t offset, const std::vector<int64_t>& replaced);
  // Forgets the snapshots in [begin, end), whose files the caller deletes.
  void forget_snapshots(int64_t begin, int64_t end) {
    std::erase_if(snapshots_, [&](int64_t offset) { return offset >= begin && offset < end; });
  }

  // These three block. discard() deletes all snapshots and the state.
  Status write_snapshot(const Log::Parts& log, int64_t offset);
  void drop_stray_snapshots(const Log::Parts& log);
  void discard(const Log::Parts& log);

 private:
  std::unique_ptr<ProducerState> state_;
  IdleOffset idle_;
  std::vector<int64_t> snapshots_;
  int64_t last_snapshot_ = -1;  // This snapshot was read or written last.
};

}  // namespace pelton::storage
