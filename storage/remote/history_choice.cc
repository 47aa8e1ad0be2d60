#include "storage/remote/history_choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::storage {
namespace {

RemoteSegment gap_in_history(int64_t first, int64_t end, EpochHistory history) {
  LeaderEpochs epochs;
  epochs.load(std::vector(history.begin(), history.end()));
  epochs.truncate_from_end(end);
  epochs.truncate_from_start(first);
  RemoteSegment gap;
  gap.start_offset = first;
  gap.end_offset = end - 1;
  gap.txn_index_empty = true;
  gap.epochs = epochs.entries();
  return gap;
}

}  // namespace

HistoryChoice::HistoryChoice(const BackupHeader& header, const BackupPartition& before, int32_t leader_epoch)
    : header_(header),
      before_(before),
      leader_epoch_(leader_epoch),
      listed_end_(before.segments.empty() ? before.start_offset : before.segments.back().end_offset) {
  if (!before.latest_epoch) return;
  for (const BackupSegment& segment : before.segments) listed_.emplace(segment.tag, segment.end_offset);
}

bool HistoryChoice::is_listed(const RemoteSegment& segment) const {
  const auto [first, last] = listed_.equal_range(BackupSegment::tag_of(segment.id));
  return std::any_of(first, last, [&](const auto& entry) {
    return entry.second > segment.start_offset && entry.second <= segment.end_offset + 1;
  });
}

bool HistoryChoice::is_candidate(const RemoteSegment& segment) const {
  if (is_listed(segment)) return true;
  const int32_t epoch = segment.epochs.back().epoch;
  const bool after_backup = segment.event_timestamp_ms > header_.time_ms;
  // A higher epoch belongs to a restored copy, which the writer of the backup has outlived.
  if (segment.end_offset < before_.start_offset || (epoch > leader_epoch_ && !after_backup)) return false;
  if (!before_.latest_epoch) return true;
  if (epoch < before_.latest_epoch->epoch && segment.end_offset >= before_.latest_epoch->start_offset) return false;
  // The list lacks the uploads that were in flight.
  return after_backup || (segment.event_timestamp_ms >= header_.started_ms && segment.end_offset >= listed_end_);
}

// A node uploads in the order of the offsets, so it returns to an earlier one only if it has given up all later copies.
void HistoryChoice::add_upload(const RemoteSegment& segment, Chain& chain, ChosenHistory& chosen) const {
  auto first = chain.lower_bound(segment.start_offset);
  if (first != chain.begin() && std::prev(first)->second->end_offset >= segment.start_offset) --first;
  if (first != chain.end() && first->first <= segment.end_offset && first->second->broker_id == segment.broker_id) {
    if (is_listed(*first->second)) {
      chosen.damage.push_back(
          fmt::format("the offsets from {} on were uploaded again after the backup, so their "
                      "earlier segments are dropped",
                      segment.start_offset));
    }
    chain.erase(first, chain.end());
  }
  chain.emplace(segment.start_offset, &segment);
}

ChosenHistory HistoryChoice::choose(std::vector<const RemoteSegment*> candidates, EpochHistory history) const {
  ChosenHistory chosen;
  std::ranges::sort(candidates, {}, [](const RemoteSegment* segment) {
    return std::pair(segment->event_timestamp_ms, segment->start_offset);
  });
  const auto is_foreign = [&](const RemoteSegment* segment) {
    return segment->shared_end(history) <= std::max(segment->start_offset, before_.start_offset);
  };
  if (!candidates.empty() && is_foreign(candidates.back()) && !is_listed(*candidates.back())) {
    chosen.damage.emplace_back(
        "two nodes have uploaded segments, and the last upload is dropped because it belongs to "
        "the history with the lower leader epoch");
  }
  std::erase_if(candidates, is_foreign);
  Chain chain;
  for (const RemoteSegment* segment : candidates) {
    if (is_listed(*segment)) chain.emplace(segment->start_offset, segment);
  }
  for (const RemoteSegment* segment : candidates) {
    if (!is_listed(*segment)) add_upload(*segment, chain, chosen);
  }
  link(chain, history, chosen);
  return chosen;
}

void HistoryChoice::link(const Chain& chain, EpochHistory history, ChosenHistory& chosen) const {
  // The history begins at the log start of its upload, which may be later than that of the backup.
  int64_t end = std::max(before_.start_offset, history.empty() ? 0 : history.front().start_offset);
  const RemoteSegment* last = nullptr;
  for (const auto& [start, segment] : chain) {
    if (segment->shared_end(history) <= end && !is_listed(*segment)) continue;
    note_missing(end, start, chosen);
    if (last != nullptr && start > end) chosen.segments.push_back(gap_in_history(end, start, history));
    if (last != nullptr && !is_listed(*last) && last->broker_id == segment->broker_id &&
        last->event_timestamp_ms > segment->event_timestamp_ms) {
      chosen.damage.push_back(
          fmt::format("the segment at offset {} is older than the one before it. If the node has "
                      "gone back to a file backup, move the objects from there on away",
                      start));
    }
    chosen.segments.push_back(*segment);
    end = std::max(end, segment->shared_end(history));
    last = segment;
  }
  note_missing(end, listed_end_, chosen);
  if (last != nullptr && !before_.latest_epoch && end > std::max(before_.end_offset, listed_end_) &&
      last->event_timestamp_ms < header_.time_ms) {
    chosen.damage.push_back(
        fmt::format("the log ended at offset {} in the backup, but older segments reach offset {}. "
                    "The node may have abandoned them",
                    before_.end_offset, end - 1));
  }
}

void HistoryChoice::note_missing(int64_t first, int64_t end, ChosenHistory& chosen) const {
  if (first >= end) return;
  auto listed = std::ranges::upper_bound(before_.segments, first, {}, &BackupSegment::end_offset);
  for (; listed != before_.segments.end() && listed->tag == BackupSegment::kGap; ++listed) first = listed->end_offset;
  if (first >= end) return;
  chosen.damage.push_back(fmt::format("offsets {} to {} are missing{}", first, end - 1,
                                      chosen.segments.empty() ? ", unless they were deleted after the backup" : ""));
}

}  // namespace pelton::storage
