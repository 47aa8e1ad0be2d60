// ProducerState: what a partition remembers of its producers, so that a batch that is sent again is
// recognized and a gap is refused: for each producer id its epoch, its last five batches and the offset
// where its current transaction began. The rules are Apache Kafka's.
//
// A replay drops producers as it goes: the oldest one leaves if it is idle, and has expired or is in the way. Snapshots
// are replayed in the order of their offsets. A producer with an open transaction always stays.
//
// Owner shard: the log's. Lifetime: a part of the log, made when first needed.
// Invariant: it stands for the log up to end_offset(), queued batches included.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "proto/messages/error_code.h"
#include "proto/records/batch.h"
#include "storage/file/log_types.h"
#include "storage/producer/producer_table.h"

namespace pelton::storage {

struct ProducerVerdict {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::optional<ProducerBatch> duplicate;
};

struct CompletedTransaction {
  int64_t producer_id = -1;
  LogPosition first;         // of its first batch
  int64_t last_offset = -1;  // the marker's
  bool aborted = false;
};

// The segment of a position of which only the offset is known (it comes from a snapshot).
inline constexpr int64_t kUnknownSegment = -1;

class ProducerState {
 public:
  // May this batch (validated, with a producer id) be appended? Coordinators' batches carry no sequence.
  // From transaction_version 2 on each transaction has an epoch of its own, so that a late marker is known.
  ProducerVerdict check(const proto::BatchView& batch, AppendOrigin origin,
                        int16_t transaction_version = 0) const;
  // Takes a batch that is (or will be) in the log at `place`; its base offset is stamped. Returns the
  // transaction that it ends, if any.
  std::optional<CompletedTransaction> apply(const proto::BatchView& batch, const LogPosition& place);

  // What apply() does from now on can be taken back.
  void remember() { remembering_ = true; }
  // The batches below `end_offset` have been written, so they are never taken back.
  void keep_below(int64_t end_offset);
  // Takes back every batch from `end_offset` on, which is the offset of the latest keep_below().
  void go_back(int64_t end_offset);

  int64_t end_offset() const { return end_offset_; }
  void set_end_offset(int64_t offset) { end_offset_ = offset; }

  // Where the oldest transaction that is still open begins.
  std::optional<LogPosition> first_open_transaction() const;
  // The marker is in the log, but not below the high watermark yet: until then the transaction counts as
  // undecided (first_unstable).
  void await_commit(const CompletedTransaction& completed);
  // Where the oldest transaction begins that is open or whose marker is not below `high_watermark`, which
  // never goes back from call to call.
  std::optional<LogPosition> first_unstable(int64_t high_watermark);
  // Forgets producers that have written nothing for so long and have no open transaction.
  void expire(int64_t now_ms, int64_t expiration_ms) { producers_.expire(now_ms, expiration_ms); }

  ProducerTable& table() { return producers_; }
  const ProducerMap& map() const { return producers_.map(); }
  size_t size() const { return producers_.size(); }
  std::optional<ProducerEntry> find(int64_t producer_id) const { return producers_.find(producer_id); }
  void put(int64_t producer_id, const ProducerEntry& entry);
  // Unlike put(), it replays the entry's last batch, and so may evict others. Call it in the order of those batches.
  void restore(int64_t producer_id, const ProducerEntry& entry);
  template <class Visit>
  void for_each(Visit&& visit) const {
    producers_.for_each(visit);
  }

 private:
  struct Ended {
    int64_t last_offset;
    LogPosition first;
  };

  struct Undo {
    int64_t base_offset;
    int64_t producer_id;
    std::optional<ProducerEntry> entry;
  };

  void note_transaction(const ProducerEntry& entry);

  ProducerTable producers_;
  std::map<int64_t, LogPosition> open_;  // by their first offset
  std::deque<Ended> ended_;              // in the order of their markers
  bool remembering_ = false;
  // Producers before they were changed; no entry: they were not known.
  std::vector<Undo> before_;
  int64_t end_offset_ = 0;
};

}  // namespace pelton::storage
