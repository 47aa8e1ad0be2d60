#include "storage/compaction/cleaned_transactions.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace pelton::storage {
namespace {

auto place(const AbortedTransaction& aborted) { return std::tuple(aborted.producer_id, aborted.first_offset); }

}  // namespace

std::optional<proto::ControlType> marker_type(const proto::BatchView& batch) {
  if (!batch.transactional() || batch.codec() != proto::Codec::kNone) return std::nullopt;
  proto::RecordIterator records = batch.records();
  proto::RecordView record;
  if (!records.next(record) || !record.key) return std::nullopt;
  std::optional<int16_t> type = proto::control_type(*record.key);
  for (proto::ControlType marker : {proto::ControlType::kAbort, proto::ControlType::kCommit}) {
    if (type == static_cast<int16_t>(marker)) return marker;
  }
  return std::nullopt;
}

CleanedTransactions::CleanedTransactions(std::vector<AbortedTransaction> aborted) : aborted_(std::move(aborted)) {
  std::ranges::sort(aborted_, {}, place);
}

const AbortedTransaction* CleanedTransactions::find(int64_t producer_id, int64_t offset) const {
  auto after = std::ranges::upper_bound(aborted_, std::tuple(producer_id, offset), {}, place);
  if (after == aborted_.begin()) return nullptr;
  const AbortedTransaction& before = *(after - 1);
  return before.producer_id == producer_id && offset <= before.last_offset ? &before : nullptr;
}

bool CleanedTransactions::is_aborted(const proto::BatchView& batch) const {
  return batch.transactional() && find(batch.producer_id(), batch.base_offset()) != nullptr;
}

const AbortedTransaction* CleanedTransactions::aborted_by(int64_t marker_offset) const {
  auto found = std::ranges::find(aborted_, marker_offset, &AbortedTransaction::last_offset);
  return found == aborted_.end() ? nullptr : &*found;
}

int64_t CleanedTransactions::first_aborted_offset() const {
  int64_t first = INT64_MAX;
  for (const AbortedTransaction& aborted : aborted_) first = std::min(first, aborted.first_offset);
  return first;
}

void CleanedTransactions::pass(const proto::BatchView& batch) {
  if (batch.transactional()) open_.insert(batch.producer_id());
}

CleanedTransactions::Ended CleanedTransactions::pass_marker(const proto::BatchView& marker) {
  const AbortedTransaction* aborted = find(marker.producer_id(), marker.base_offset());
  return {open_.erase(marker.producer_id()) > 0, aborted};
}

}  // namespace pelton::storage
