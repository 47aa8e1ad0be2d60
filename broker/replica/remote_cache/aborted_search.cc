#include "broker/replica/remote_cache/aborted_search.h"

#include <algorithm>

namespace pelton::broker {
namespace {

constexpr size_t kMaxSegmentsPerSearch = 1024;
constexpr size_t kMinSegmentsToRemember = 8;
constexpr size_t kMaxRememberedRanges = 4096;

}  // namespace

RemoteResult<std::vector<storage::AbortedTransaction>> AbortedSearch::find(Partition& partition,
                                                                           const storage::RemoteSegments& segments,
                                                                           storage::OffsetRange range) {
  storage::Log& log = partition.log();
  std::vector<storage::AbortedTransaction> found;
  for (int64_t offset = range.begin;;) {
    const RemoteResult<CachedIndex*> index = next_index(partition, segments, offset);
    if (!index) return std::unexpected(index.error());
    if (*index == nullptr) break;
    const std::vector<storage::AbortedTransaction>& entries = (*index)->aborted;
    auto entry = std::ranges::lower_bound(entries, offset, {}, &storage::AbortedTransaction::last_offset);
    offset = std::min((*index)->segment.shared_end(log.leader_epochs()), log.local_log_start_offset());
    for (; entry != entries.end() && entry->last_offset < offset; ++entry) {
      if (entry->first_offset < range.end) found.push_back(*entry);
      if (entry->last_stable_offset >= range.end) return found;
    }
  }
  const auto local = log.aborted_transactions(range.begin, range.end);
  if (!local) return waits_.pause(partition, local.error());
  found.insert(found.end(), local->begin(), local->end());
  return found;
}

RemoteResult<CachedIndex*> AbortedSearch::next_index(Partition& partition, const storage::RemoteSegments& segments,
                                                     int64_t& offset) {
  const storage::Log& log = partition.log();
  const auto key = [&](int64_t end) {
    return std::tuple(ReplicaKey{partition.topic_id(), partition.id().partition}, partition.leader_epoch(), end);
  };
  int64_t start = offset;
  bool remember = false;
  RemoteResult<CachedIndex*> found = nullptr;
  for (size_t visited = 0; offset < log.local_log_start_offset(); ++visited) {
    const auto known = without_aborts_.upper_bound(key(offset));
    if (known != without_aborts_.end() && known->first < key(INT64_MAX) && known->second <= offset) {
      start = std::min(start, known->second);
      offset = std::get<2>(known->first);
      without_aborts_.erase(known);
      remember = true;
      continue;
    }
    const storage::RemoteSegment* segment = segments.find(log.leader_epochs(), offset);
    if (segment == nullptr) {
      found = waits_.missing_segment(partition, offset);
    } else if (visited >= kMaxSegmentsPerSearch) {
      found = waits_.pause(partition, proto::ErrorCode::kNone, 0);
    } else if (!segment->txn_index_empty) {
      found = indexes_.get(partition, *segment, storage::RemoteIndex::kTransaction);
      if (found && (*found)->aborted.empty()) found = nullptr;
    }
    if (!found || *found != nullptr) break;
    offset = segment->shared_end(log.leader_epochs());
    remember = remember || visited >= kMinSegmentsToRemember;
  }
  if (without_aborts_.size() >= kMaxRememberedRanges) without_aborts_.clear();
  if (remember) without_aborts_[key(offset)] = start;
  return found;
}

}  // namespace pelton::broker
