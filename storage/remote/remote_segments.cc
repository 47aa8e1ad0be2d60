#include "storage/remote/remote_segments.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::storage {
namespace {

bool is_valid_transition(RemoteState from, RemoteState to) {
  return std::to_underlying(to) == std::to_underlying(from) + 1 ||
         (from == RemoteState::kCopyStarted && to == RemoteState::kDeleteStarted);
}

// Returns the number of epochs that start at or before the offset.
size_t epochs_up_to(EpochHistory history, int64_t offset) {
  const auto later = std::ranges::upper_bound(history, offset, {}, &LeaderEpochEntry::start_offset);
  return static_cast<size_t>(later - history.begin());
}

int64_t end_of_epoch(EpochHistory history, size_t position) {
  return position + 1 < history.size() ? history[position + 1].start_offset : INT64_MAX;
}

}  // namespace

bool RemoteSegments::apply(const RemoteSegment& change) {
  const auto found = by_id_.find(change.id);
  if (found == by_id_.end()) {
    if (change.state != RemoteState::kCopyStarted || !change.is_valid()) return false;
    link(by_id_.emplace(change.id, change).first->second);
    return true;
  }
  RemoteSegment& segment = found->second;
  if (!is_valid_transition(segment.state, change.state)) return false;
  unlink(segment);
  if (change.state == RemoteState::kDeleteFinished) {
    by_id_.erase(found);
    return true;
  }
  segment.state = change.state;
  segment.broker_id = change.broker_id;
  segment.event_timestamp_ms = change.event_timestamp_ms;
  if (!change.custom_metadata.empty()) segment.custom_metadata = change.custom_metadata;
  link(segment);
  return true;
}

void RemoteSegments::link(const RemoteSegment& segment) {
  if (segment.state != RemoteState::kCopyFinished) {
    unfinished_.insert(&segment);
    return;
  }
  finished_.insert(&segment);
  finished_bytes_ += segment.size_bytes;
  for (size_t position = 0; position < segment.epochs.size(); ++position) {
    const auto [first, end] = segment.offsets_of(position);
    if (first >= end) continue;
    runs_.emplace(RunKey{segment.epochs[position].epoch, end - 1, segment.end_offset, segment.id},
                  Run{first, &segment});
    longest_run_ = std::max(longest_run_, end - first);
  }
}

void RemoteSegments::unlink(const RemoteSegment& segment) {
  if (unfinished_.erase(&segment) > 0) return;
  finished_.erase(&segment);
  finished_bytes_ -= segment.size_bytes;
  deleted_end_ = std::max(deleted_end_, segment.end_offset + 1);
  for (size_t position = 0; position < segment.epochs.size(); ++position)
    runs_.erase({segment.epochs[position].epoch, segment.offsets_of(position).end - 1, segment.end_offset, segment.id});
}

const RemoteSegments::Run* RemoteSegments::first_run(int32_t epoch, int64_t offset) const {
  const Run* best = nullptr;
  for (auto at = runs_.lower_bound({epoch, offset, {}}); at != runs_.end() && at->first.epoch == epoch; ++at) {
    if (best == nullptr || at->second.first_offset < best->first_offset) best = &at->second;
    if (best->first_offset <= offset || at->first.last_offset - best->first_offset >= longest_run_) break;
  }
  return best;
}

const RemoteSegment* RemoteSegments::find(Uuid id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

const RemoteSegment* RemoteSegments::find(int32_t epoch, int64_t offset) const {
  const Run* run = first_run(epoch, offset);
  return run != nullptr && run->first_offset <= offset ? run->segment : nullptr;
}

const RemoteSegment* RemoteSegments::find(EpochHistory history, int64_t offset) const {
  const size_t count = epochs_up_to(history, offset);
  return count == 0 ? nullptr : find(history[count - 1].epoch, offset);
}

const RemoteSegment* RemoteSegments::at_or_after(EpochHistory history, int64_t offset) const {
  for (size_t position = std::max<size_t>(epochs_up_to(history, offset), 1) - 1; position < history.size();
       ++position) {
    const int64_t from = std::max(offset, history[position].start_offset);
    const Run* run = first_run(history[position].epoch, from);
    if (run != nullptr && std::max(from, run->first_offset) < end_of_epoch(history, position)) return run->segment;
  }
  return nullptr;
}

int64_t RemoteSegments::highest_offset(EpochHistory history) const {
  for (size_t position = history.size(); position-- > 0;) {
    const auto [epoch, first] = history[position];
    const int64_t last = end_of_epoch(history, position) - 1;
    if (last >= first && find(epoch, last) != nullptr) return last;
    const auto later = runs_.lower_bound({epoch, last, {}});
    if (later == runs_.begin()) break;
    const RunKey& run = std::prev(later)->first;
    if (run.epoch == epoch && run.last_offset >= first) return run.last_offset;
  }
  return -1;
}

int64_t RemoteSegments::covered_end(EpochHistory history, int64_t from) const {
  while (const RemoteSegment* segment = find(history, from)) from = segment->shared_end(history);
  return from;
}

const RemoteSegment* RemoteSegments::find_whole(EpochHistory history, int64_t offset) const {
  const size_t count = epochs_up_to(history, offset);
  if (count == 0) return nullptr;
  const int32_t epoch = history[count - 1].epoch;
  for (auto at = runs_.lower_bound({epoch, offset, {}}); at != runs_.end() && at->first.epoch == epoch; ++at) {
    if (at->first.last_offset - offset >= longest_run_) break;
    const auto [first_offset, segment] = at->second;
    if (first_offset <= offset && segment->shared_end(history) > segment->end_offset) return segment;
  }
  return nullptr;
}

int64_t RemoteSegments::copied_end(EpochHistory history, int64_t from) const {
  while (const RemoteSegment* segment = find_whole(history, from)) from = segment->end_offset + 1;
  return from;
}

}  // namespace pelton::storage
