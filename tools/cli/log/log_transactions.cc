#include "tools/cli/log/log_transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/records/batch_builder.h"
#include "storage/compaction/cleaned_transactions.h"
#include "storage/format/transaction_index.h"
#include "storage/producer/producer_snapshot.h"

namespace pelton::cli::logs {
namespace {

class MarkerPlanner {
 public:
  explicit MarkerPlanner(PartitionPlan& plan) : plan_(plan) {}

  Outcome<> run(const std::vector<std::string>& file_names) {
    read_evidence(file_names);
    if (Outcome<> checked = doubt_incomplete_indexes(); !checked) return checked;
    for (const SegmentPlan& segment : plan_.segments) {
      if (segment.removed) continue;
      Outcome<SegmentBytes> bytes = segment.repaired({}, plan_.epochs);
      if (!bytes) return std::unexpected(bytes.error());
      Outcome<> walked = for_each_header(*bytes, [&](const proto::BatchView& batch, uint64_t) { take(batch); });
      if (!walked) return walked;
    }
    for (const auto& [producer, open] : open_) settle(producer, open, INT64_MAX, false);
    return {};
  }

 private:
  struct Open {
    int64_t last_offset = 0;
    int64_t timestamp = 0;
    int16_t epoch = 0;
  };
  struct Lost {
    int64_t end_offset = 0;
    int64_t segment_base = 0;
    // The transaction index lists every abort in the hole, so any other marker was a commit.
    bool aborts_known = false;
  };

  void read_evidence(const std::vector<std::string>& file_names) {
    std::set<int64_t> unreadable;
    for (const std::string& name : file_names) {
      if (const auto offset = offset_in_name(name, storage::kSnapshotSuffix)) snapshots_.insert(*offset);
      const auto base = offset_in_name(name, storage::kTransactionIndexSuffix);
      if (!base) continue;
      const auto entries = storage::read_transaction_index(files(), plan_.path + "/" + name);
      const Outcome<SegmentBytes> file = SegmentBytes::open(plan_.path + "/" + name);
      if (!entries || !file || file->size() % storage::TransactionIndex::kEntrySize != 0) unreadable.insert(*base);
      for (const auto& entry : entries.value_or(std::vector<storage::AbortedTransaction>())) {
        aborted_[{entry.producer_id, entry.last_offset}] = entry.first_offset;
      }
    }
    for (const SegmentPlan& segment : plan_.segments) {
      for (const Hole& hole : segment.holes) {
        if (hole.end_offset <= hole.first_offset) continue;
        // A broker writes the indexes of a segment before the snapshot that follows it. A hole without bytes, or
        // with a snapshot in it, may be a missing segment, whose transaction index may be missing too.
        const auto snapshot = snapshots_.lower_bound(hole.first_offset + (hole.first_offset == segment.base_offset));
        const bool known = snapshot != snapshots_.end() && *snapshot >= hole.end_offset &&
                           !unreadable.contains(segment.base_offset) && hole.begin < hole.end;
        lost_[hole.first_offset] = {hole.end_offset, segment.base_offset, known};
      }
    }
  }

  // An index that lacks a surviving abort marker may lack the lost ones too. Compaction removes an entry only together
  // with the transaction's records, and then gives the marker a delete horizon.
  Outcome<> doubt_incomplete_indexes() {
    for (const SegmentPlan& segment : plan_.segments) {
      if (segment.holes.empty()) continue;
      bool complete = true;
      Outcome<SegmentBytes> bytes = segment.repaired({}, plan_.epochs);
      if (!bytes) return std::unexpected(bytes.error());
      Outcome<> walked = for_each_header(*bytes, [&](const proto::BatchView& batch, uint64_t) {
        if (!batch.control() || batch.has_delete_horizon()) return;
        if (storage::marker_type(batch) != proto::ControlType::kAbort) return;
        complete = complete && aborted_.contains({batch.producer_id(), batch.base_offset()});
      });
      if (!walked) return walked;
      for (const Hole& hole : segment.holes) {
        if (!complete && hole.first_offset < hole.end_offset) lost_[hole.first_offset].aborts_known = false;
      }
    }
    return {};
  }

  void take(const proto::BatchView& batch) {
    if (!batch.has_producer_id() || batch.count() == 0) return;
    if (batch.control() && !storage::marker_type(batch)) return;
    if (auto open = open_.extract(batch.producer_id())) {
      // A marker has the epoch of its transaction or the next one.
      const bool next_transaction =
          !batch.transactional() || batch.producer_epoch() > open.mapped().epoch + (batch.control() ? 1 : 0);
      settle(batch.producer_id(), open.mapped(), batch.base_offset(), next_transaction);
    }
    if (batch.transactional() && !batch.control()) {
      open_[batch.producer_id()] = {batch.last_offset(), batch.max_timestamp(), batch.producer_epoch()};
    }
  }

  // Returns whether the first valid snapshot from `offset` on shows that the transaction has ended before `limit`.
  bool ended_by_snapshot(int64_t producer, const Open& open, int64_t offset, int64_t limit) {
    for (auto each = snapshots_.lower_bound(offset); each != snapshots_.end(); ++each) {
      if (*each != snapshot_offset_) {
        const auto bytes = read_file(files(), plan_.file(*each, storage::kSnapshotSuffix), storage::kMaxSnapshotBytes);
        snapshot_ = bytes ? storage::decode_producer_snapshot(as_bytes(*bytes)) : std::nullopt;
        snapshot_offset_ = *each;
      }
      if (!snapshot_) continue;
      const storage::ProducerEntry* entry = snapshot_->find(producer);
      const int64_t first = entry != nullptr ? entry->transaction_first_offset : -1;
      return first < 0 ? *each <= limit : first > open.last_offset && first <= limit;
    }
    return false;
  }

  // Decides whether the transaction has ended in a hole before `limit`, which is the producer's next batch.
  void settle(int64_t producer, const Open& open, int64_t limit, bool ended) {
    const auto first = lost_.upper_bound(open.last_offset);
    const auto end = lost_.lower_bound(limit);
    if (first == lost_.end() || first->first >= limit) return;
    const std::string file = plan_.file(first->second.segment_base, storage::kLogSuffix);
    const std::string subject =
        fmt::format("the transaction of producer {} with offset {}", producer, open.last_offset);
    std::optional<int64_t> place;
    bool aborted = false;
    if (const auto next = aborted_.upper_bound({producer, open.last_offset});
        next != aborted_.end() && next->first.first == producer) {
      const auto [marker_offset, first_offset] = std::pair(next->first.second, next->second);
      aborted = first_offset <= open.last_offset;
      if (aborted && marker_offset >= limit) return;
      if (aborted && is_free(marker_offset)) place = marker_offset;
      ended = ended || place || (!aborted && first_offset <= limit);
    }
    if (!ended && !ended_by_snapshot(producer, open, std::prev(end)->second.end_offset, limit)) {
      plan_.note(Finding::Kind::kDamage, file, subject + " is open at lost offsets, and may lack records or its marker",
                 limit == INT64_MAX ? "leave its outcome to the broker" : "leave its outcome to the next marker");
      return;
    }
    for (auto hole = first; hole != end; ++hole) {
      aborted = aborted || !hole->second.aborts_known;
      for (int64_t offset = hole->first; !place && offset < hole->second.end_offset; ++offset) {
        if (is_free(offset) && !is_abort(offset)) place = offset;
      }
    }
    if (!place) {
      plan_.note(Finding::Kind::kDamage, file, subject + " has no marker, and no lost offset is left for one",
                 "leave its outcome to the next marker");
      return;
    }
    // The lowest coordinator epoch cannot fence a coordinator.
    proto::build_end_transaction_marker(
        {.base_offset = *place, .producer_id = producer, .producer_epoch = open.epoch}, open.timestamp,
        aborted ? proto::ControlType::kAbort : proto::ControlType::kCommit, 0, plan_.markers[*place]);
    plan_.note(Finding::Kind::kDamage, file, subject + " has lost its marker",
               fmt::format("write {} marker at offset {}", aborted ? "an abort" : "a commit", *place));
  }

  [[nodiscard]] bool is_free(int64_t offset) const {
    const auto after = lost_.upper_bound(offset);
    return after != lost_.begin() && offset < std::prev(after)->second.end_offset && !plan_.markers.contains(offset);
  }

  // The offset of a known abort marker is reserved for that marker.
  [[nodiscard]] bool is_abort(int64_t offset) const {
    return std::ranges::any_of(open_, [&](const auto& each) { return aborted_.contains({each.first, offset}); });
  }

  PartitionPlan& plan_;
  std::map<int64_t, Lost> lost_;                            // The key is the first offset.
  std::map<std::pair<int64_t, int64_t>, int64_t> aborted_;  // Maps a producer and its marker to the first offset.
  std::set<int64_t> snapshots_;
  std::optional<storage::ProducerState> snapshot_;
  int64_t snapshot_offset_ = -1;
  std::map<int64_t, Open> open_;  // The key is the producer ID.
};

}  // namespace

Outcome<> plan_markers(PartitionPlan& plan, const std::vector<std::string>& file_names) {
  return MarkerPlanner(plan).run(file_names);
}

}  // namespace pelton::cli::logs
