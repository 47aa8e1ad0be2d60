// BatchCleaner: what compaction leaves of each batch of a log.
//
// Two passes. The first takes the newest offset of each key from what came since the last round; records of aborted
// transactions do not count. The second, from the log's beginning on, gives each batch as it is to be.
//
// What goes: records of which there is a newer one of their key, those of aborted transactions, and, some time later,
// tombstones (records without a value) and markers of which no batch is left that they end. That time is
// delete.retention.ms after the round that first met them: readers who began before have to see them. It stands in
// their batch (proto/records/thinned_batch.h).
//
// What stays whatever the keys say:
// - Batches that cannot be read. Tombstones after one of them stay as well, and so do markers after a corrupt one.
// - Of a producer's newest batch the header: a recovery finds its sequence there.
// - Of a segment's last batch the offsets, so that there is no gap between segments.
// - The marker of an aborted transaction while an index tells of it: readers would drop what the producer wrote next.
//
// A segment's last batch keeps its header until a merge appends another segment, whatever cleanup.policy the topic gets
// later. In a cluster, a leader epoch's first batch keeps its header too. Recovery and new followers would otherwise
// start that epoch too late, and miss that a returning replica has diverged.
//
// Owner: the compaction round.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "proto/records/batch.h"
#include "storage/compaction/cleaned_transactions.h"
#include "storage/compaction/compaction_plan.h"
#include "storage/compaction/key_offsets.h"
#include "storage/compaction/round_report.h"

namespace pelton::storage {

class BatchCleaner {
 public:
  // `plan` stays. aborted: CleanedTransactions has to know them.
  BatchCleaner(const CompactionPlan& plan, std::vector<AbortedTransaction> aborted);

  // The first pass. False: there is no room for more keys, and the round ends at clean_end().
  Result<bool> index(const proto::BatchView& batch);
  // Up to there each key is there once when the round is over.
  int64_t clean_end() const { return clean_end_; }

  // The second pass: appends what is left of the batch. False: it is what it was. last: of its segment.
  Result<bool> clean(const proto::BatchView& batch, bool last, std::vector<uint8_t>& out);
  // Aborted transactions whose markers were passed since the last call, and that have batches still.
  std::vector<AbortedTransaction> take_aborted() { return std::exchange(aborted_, {}); }
  // Whether markers went since the last call.
  bool take_markers_went() { return std::exchange(markers_went_, false); }
  // Returns why the batch of the last clean() could not be read, if it could not.
  std::optional<UnreadableData::Kind> take_unreadable() { return std::exchange(unreadable_, std::nullopt); }
  const CleanedTransactions& transactions() const { return transactions_; }

 private:
  // The uncompressed records; nullopt: they cannot be read. Fails when there is no memory for them now.
  Result<std::optional<Bytes>> records_of(const proto::BatchView& batch);
  bool stays(const proto::BatchView& batch, const proto::RecordView& record) const;
  // Its time has come, which it has had since an earlier round.
  bool is_past_horizon(const proto::BatchView& batch) const;
  int64_t new_horizon() const;
  bool is_newest_of_producer(const proto::BatchView& batch) const;
  Result<bool> clean_records(const proto::BatchView& batch, Bytes records, bool last, std::vector<uint8_t>& out);
  Result<bool> clean_marker(const proto::BatchView& marker, bool last, std::vector<uint8_t>& out);
  bool leave_unreadable(const proto::BatchView& batch, UnreadableData::Kind kind, std::vector<uint8_t>& out);
  Result<bool> leave_header(const proto::BatchView& batch, bool last, std::vector<uint8_t>& out) const;

  const CompactionPlan& plan_;
  KeyOffsets keys_;
  CleanedTransactions transactions_;
  int64_t clean_end_;
  bool anything_unknown_ = false;  // was passed over: tombstones behind it stay
  bool anything_corrupt_ = false;
  std::optional<UnreadableData::Kind> unreadable_;
  std::vector<AbortedTransaction> aborted_;
  bool markers_went_ = false;
  std::vector<uint8_t> plain_;
};

}  // namespace pelton::storage
