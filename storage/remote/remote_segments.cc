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

const RemoteSegments::Run* RemoteSegments::first_run(int32_t epoch, int64_t offset, EpochHistory preferred) const {
  const Run* best = nullptr;
  std::pair best_rank(INT64_MAX, true);
  for (auto at = runs_.lower_bound({epoch, offset, {}}); at != runs_.end() && at->first.epoch == epoch; ++at) {
    const auto [first_offset, segment] = at->second;
    const bool diverges = !preferred.empty() && segment->shared_end(preferred) <= segment->end_offset;
    if (const std::pair rank(std::max(first_offset, offset), diverges); rank < best_rank) {
      best = &at->second;
      best_rank = rank;
    }
    if (best_rank == std::pair(offset, false) || at->first.last_offset - best_rank.first >= longest_run_) break;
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
  const RemoteLink next = link_from(history, offset);
  return next.begin == offset ? next.copy : nullptr;
}

RemoteLink RemoteSegments::link_from(EpochHistory history, int64_t offset) const {
  const auto later = std::ranges::upper_bound(history, offset, {}, &LeaderEpochEntry::start_offset);
  const auto started = static_cast<size_t>(later - history.begin());
  for (size_t position = std::max<size_t>(started, 1) - 1; position < history.size(); ++position) {
    const int64_t from = std::max(offset, history[position].start_offset);
    const Run* run = first_run(history[position].epoch, from, history);
    const int64_t begin = run != nullptr ? std::max(from, run->first_offset) : INT64_MAX;
    if (begin < end_of_epoch(history, position)) return {run->segment, begin, run->segment->shared_end(history)};
  }
  return {};
}

ChainEnds RemoteSegments::follow(EpochHistory history, ChainQuery query) const {
  ChainEnds ends{query.from, query.from};
  while (ends.copied <= query.last) {
    const auto [copy, begin, end] = link_from(history, ends.copied);
    if (copy == nullptr || begin > ends.copied || (query.whole_only && end <= copy->end_offset)) break;
    ends.copied = end;
    if (end <= query.durable_end) ends.deletable = end;
  }
  return ends;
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

}  // namespace pelton::storage
