#include "broker/data/share/delivery_window.h"

#include <algorithm>
#include <iterator>

namespace pelton::broker::share {
namespace {

bool is_finished(DeliveryState state) {
  return state == DeliveryState::kAcknowledged || state == DeliveryState::kArchived;
}

bool has_type(std::span<const int8_t> types, AcknowledgeType type) {
  return std::ranges::find(types, static_cast<int8_t>(type)) != types.end();
}

}  // namespace

using proto::ErrorCode;

bool is_well_formed(std::span<const Acknowledgement> acknowledgements, bool may_renew) {
  const auto highest = static_cast<int8_t>(may_renew ? AcknowledgeType::kRenew : AcknowledgeType::kReject);
  int64_t previous = -1;
  for (const auto& [first, last, types] : acknowledgements) {
    if (first <= previous || last < first || types.empty()) return false;
    if (types.size() > 1 && static_cast<uint64_t>(last - first) != types.size() - 1) return false;
    if (std::ranges::any_of(types, [&](int8_t type) { return type < 0 || type > highest; })) return false;
    previous = last;
  }
  return true;
}

DeliveryWindow::DeliveryWindow(int64_t start_offset, std::vector<StateBatch> stored, const DeliveryRules& rules,
                               ShareCounters& counters)
    : rules_(rules), counters_(counters), start_(start_offset), end_(start_offset), search_from_(start_offset) {
  std::ranges::sort(stored, {}, &StateBatch::first_offset);
  for (const StateBatch& batch : stored) {
    if (batch.last_offset < std::max(end_, batch.first_offset) || batch.last_offset == INT64_MAX) continue;
    if (batch.first_offset > end_) append(batch.first_offset - 1, DeliveryState::kAvailable, 0);
    const bool keeps_state = is_finished(batch.state) || batch.state == DeliveryState::kArchiving;
    append(batch.last_offset, keeps_state ? batch.state : DeliveryState::kAvailable,
           std::clamp<int16_t>(batch.delivery_count, 0, INT16_MAX - 1));
  }
  advance_start();
}

// ---------------------------------------------------------------- ranges

DeliveryWindow::Ranges::const_iterator DeliveryWindow::find(int64_t offset) const {
  offset = std::max(offset, start_);
  return offset >= end_ ? ranges_.end() : std::prev(ranges_.upper_bound(offset));
}

// Returns the range that begins at `offset`.
DeliveryWindow::Ranges::iterator DeliveryWindow::split(int64_t offset) {
  if (offset >= end_) return ranges_.end();
  auto holder = std::prev(ranges_.upper_bound(offset));
  if (holder->first == offset) return holder;
  auto upper = ranges_.emplace_hint(std::next(holder), offset, holder->second);
  holder->second.last = offset - 1;
  return upper;
}

bool DeliveryWindow::can_merge(const Range& left, const Range& right) {
  if (left.state != right.state || left.count != right.count) return false;
  if (is_finished(left.state)) return true;
  // A range that is stored as archiving must not wait for the write of its neighbor.
  if (left.state == DeliveryState::kArchiving && left.version != right.version) return false;
  return left.origin == right.origin && left.owner == right.owner && left.expires_ns == right.expires_ns;
}

template <class Change>
void DeliveryWindow::update(int64_t first, int64_t last, Change change) {
  first = std::max(first, start_);
  last = std::min(last, end_ - 1);
  if (first > last) return;
  auto at = split(first);
  for (auto each = at, stop = split(last + 1); each != stop; ++each) {
    change(each->second, static_cast<uint64_t>(each->second.last - each->first + 1));
    if (each->second.state == DeliveryState::kAvailable) search_from_ = std::min(search_from_, each->first);
  }
  if (at != ranges_.begin()) --at;
  for (auto next = std::next(at); next != ranges_.end() && next->first <= last + 1; next = std::next(at)) {
    if (can_merge(at->second, next->second)) {
      at->second.last = next->second.last;
      at->second.version = std::max(at->second.version, next->second.version);
      ranges_.erase(next);
    } else {
      at = next;
    }
  }
  advance_start();
}

void DeliveryWindow::advance_start() {
  while (!ranges_.empty() && is_finished(ranges_.begin()->second.state)) {
    start_ = ranges_.begin()->second.last + 1;
    ranges_.erase(ranges_.begin());
  }
}

void DeliveryWindow::append(int64_t last, DeliveryState state, int16_t count) {
  // The stored state does not have the cause of archiving, so it is derived from the delivery count.
  const Range range{.last = last,
                    .state = state,
                    .rejected = count < rules_.delivery_count_limit,
                    .count = count,
                    .origin = end_,
                    .origin_size = last - end_ + 1};
  ranges_.emplace_hint(ranges_.end(), end_, range);
  end_ = last + 1;
}

void DeliveryWindow::set_state(Range& range, DeliveryState state) {
  range.state = state;
  range.owner = 0;
  range.expires_ns = 0;
  range.version = ++version_;
}

bool DeliveryWindow::has_locks() const {
  return std::ranges::any_of(ranges_, [](const auto& each) { return each.second.state == DeliveryState::kAcquired; });
}

// ---------------------------------------------------------------- acquiring

struct DeliveryWindow::Acquisition {
  const AcquireRequest& request;
  std::vector<AcquiredRange>& out;
  int64_t hard_limit;
  int64_t taken = 0;
  int64_t origin = -1;       // It is the origin of the last range in `out`.
  Range* growing = nullptr;  // It is the window's last range, if this acquisition has added that.
  bool throttled = false;

  void add(int64_t first, int64_t last, const Range& range) {
    const bool continues = taken > 0 && origin == range.origin && out.back().last_offset + 1 == first &&
                           out.back().delivery_count == range.count;
    if (!continues) out.push_back({first, last, range.count});
    out.back().last_offset = last;
    origin = range.origin;
    taken += last - first + 1;
  }
};

std::optional<int64_t> DeliveryWindow::next_offset() {
  for (auto at = find(search_from_); at != ranges_.end(); ++at) {
    if (at->second.state == DeliveryState::kAvailable) return search_from_ = at->first;
  }
  search_from_ = end_;
  return end_ - start_ < rules_.max_record_locks ? std::optional(end_) : std::nullopt;
}

int64_t DeliveryWindow::last_wanted(int64_t max_records) {
  int64_t left = max_records;
  int64_t last = -1;
  for (auto at = find(search_from_); at != ranges_.end() && left > 0; ++at) {
    if (at->second.state != DeliveryState::kAvailable) continue;
    const int64_t size = std::min(left, at->second.last - at->first + 1);
    last = at->first + size - 1;
    left -= size;
  }
  left = std::min({left, rules_.max_record_locks - (end_ - start_), INT64_MAX - end_});
  return left > 0 ? end_ + left - 1 : last;
}

int64_t DeliveryWindow::acquire(std::span<const LogBatch> batches, const AcquireRequest& request,
                                std::vector<AcquiredRange>& out) {
  const std::optional<int64_t> from = next_offset();
  if (!from) return 0;
  Acquisition acquisition{request, out,
                          request.record_limit ? std::min(request.max_records, kMaxAcquired) : kMaxAcquired};
  int64_t next = *from;
  for (const LogBatch& batch : batches) {
    if (batch.last_offset < next) continue;
    if (acquisition.taken >= request.max_records) break;
    if (batch.aborted || batch.first_offset > next) {
      acquisition.growing = nullptr;
      archive_available(next, batch.aborted ? batch.last_offset : batch.first_offset - 1);
    }
    if (!batch.aborted && !take_batch(std::max(next, batch.first_offset), batch.last_offset, acquisition)) break;
    next = batch.last_offset + 1;
  }
  if (acquisition.taken > 0) next_expiry_ns_ = std::min(next_expiry_ns_, request.expires_ns);
  counters_.records_delivered += static_cast<uint64_t>(acquisition.taken);
  return acquisition.taken;
}

bool DeliveryWindow::take_batch(int64_t first, int64_t last, Acquisition& acquisition) {
  for (int64_t offset = std::max(first, start_); offset <= last && offset < end_;) {
    const Range& range = find(offset)->second;
    const int64_t stop = std::min(last, range.last);
    if (range.state == DeliveryState::kAvailable && !take_available(offset, stop, acquisition)) return false;
    offset = stop + 1;
  }
  return last < end_ || take_new(last, acquisition);
}

// From half the delivery limit on, each attempt halves the records that are delivered together, and the last attempt
// is delivered alone. A record that crashes its consumer then does not use up the attempts of its neighbors.
bool DeliveryWindow::take_available(int64_t first, int64_t last, Acquisition& acquisition) {
  Range range = find(first)->second;
  const int32_t limit = rules_.delivery_count_limit;
  const int32_t halvings = range.count - std::max(2, (limit + 1) / 2) + 1;
  const bool last_attempt = limit > 2 && range.count >= limit - 1;
  if (acquisition.throttled && range.origin != acquisition.origin) return false;
  if (last_attempt || (halvings > 0 && !acquisition.throttled)) {
    if (acquisition.taken > 0) return false;
    acquisition.throttled = true;
    const int64_t share = last_attempt ? 1 : std::max<int64_t>(1, range.origin_size >> std::min(halvings, 62));
    acquisition.hard_limit = std::min(acquisition.hard_limit, share);
  }
  last = first + std::min(last - first, acquisition.hard_limit - acquisition.taken - 1);
  update(first, last, [&](Range& each, uint64_t) {
    each.state = DeliveryState::kAcquired;
    each.owner = acquisition.request.owner;
    each.expires_ns = acquisition.request.expires_ns;
    range.count = ++each.count;
  });
  acquisition.add(first, last, range);
  return acquisition.taken < acquisition.hard_limit;
}

bool DeliveryWindow::take_new(int64_t last, Acquisition& acquisition) {
  const AcquireRequest& request = acquisition.request;
  const int64_t room = rules_.max_record_locks - (end_ - start_);
  if (room <= 0 || acquisition.throttled) return false;
  if (request.record_limit) acquisition.hard_limit = std::min(acquisition.hard_limit, acquisition.taken + room);
  const int64_t first = end_;
  last = first + std::min(last - first, acquisition.hard_limit - acquisition.taken - 1);
  Range*& range = acquisition.growing;
  if (range != nullptr && (request.record_limit || range->origin_size < request.batch_size)) {
    range->last = last;
    range->origin_size = last - range->origin + 1;
    end_ = last + 1;
  } else {
    append(last, DeliveryState::kAcquired, 1);
    range = &ranges_.rbegin()->second;
    range->owner = request.owner;
    range->expires_ns = request.expires_ns;
  }
  acquisition.add(first, last, *range);
  return acquisition.taken < acquisition.hard_limit;
}

void DeliveryWindow::archive_available(int64_t first, int64_t last) {
  if (last >= end_) append(last, DeliveryState::kAvailable, 0);
  update(first, last, [this](Range& range, uint64_t) {
    if (range.state == DeliveryState::kAvailable) set_state(range, DeliveryState::kArchived);
  });
}

void DeliveryWindow::undo(LockOwner owner, const AcquiredRange& acquired) {
  update(acquired.first_offset, acquired.last_offset, [&](Range& range, uint64_t) {
    if (range.owner != owner || range.count != acquired.delivery_count) return;
    range.state = DeliveryState::kAvailable;
    range.owner = 0;
    range.expires_ns = 0;
    --range.count;
  });
}

void DeliveryWindow::skip_to(int64_t log_start_offset) {
  if (log_start_offset <= start_) return;
  if (log_start_offset > end_) append(log_start_offset - 1, DeliveryState::kAvailable, 0);
  update(start_, log_start_offset - 1, [this](Range& range, uint64_t) {
    if (range.state <= DeliveryState::kAcquired) set_state(range, DeliveryState::kArchived);
  });
}

// ---------------------------------------------------------------- acknowledging

ErrorCode DeliveryWindow::check(LockOwner owner, const Acknowledgement& acknowledgement) const {
  const auto& [first, last, types] = acknowledgement;
  if (last < start_) return ErrorCode::kNone;
  if (ranges_.empty()) return ErrorCode::kInvalidRecordState;
  if (last >= end_) return ErrorCode::kInvalidRequest;
  for (auto at = find(first); at != ranges_.end() && at->first <= last; ++at) {
    if (at->second.owner != owner) return ErrorCode::kInvalidRecordState;
  }
  const bool forbidden = !rules_.allow_renew && has_type(types, AcknowledgeType::kRenew);
  return forbidden ? ErrorCode::kInvalidRecordState : ErrorCode::kNone;
}

ErrorCode DeliveryWindow::acknowledge(LockOwner owner, std::span<const Acknowledgement> acknowledgements,
                                      uint64_t renewed_until_ns) {
  for (const Acknowledgement& each : acknowledgements) {
    if (const ErrorCode error = check(owner, each); error != ErrorCode::kNone) return error;
  }
  for (const auto& [first, last, types] : acknowledgements) {
    for (size_t begin = 0, end = 0; begin < types.size(); begin = end) {
      while (end < types.size() && types[end] == types[begin]) ++end;
      apply(first + static_cast<int64_t>(begin), end == types.size() ? last : first + static_cast<int64_t>(end) - 1,
            static_cast<AcknowledgeType>(types[begin]), renewed_until_ns);
    }
  }
  return ErrorCode::kNone;
}

void DeliveryWindow::apply(int64_t first, int64_t last, AcknowledgeType type, uint64_t renewed_until_ns) {
  update(first, last, [&](Range& range, uint64_t size) {
    switch (type) {
      case AcknowledgeType::kGap:
        return set_state(range, DeliveryState::kArchived);
      case AcknowledgeType::kAccept:
        counters_.records_accepted += size;
        return set_state(range, DeliveryState::kAcknowledged);
      case AcknowledgeType::kRelease:
        counters_.records_released += size;
        return release(range, size);
      case AcknowledgeType::kReject:
        counters_.records_rejected += size;
        return give_up(range, true);
      case AcknowledgeType::kRenew:
        range.expires_ns = renewed_until_ns;
        next_expiry_ns_ = std::min(next_expiry_ns_, renewed_until_ns);
        return;
    }
  });
}

void DeliveryWindow::release(Range& range, uint64_t size) {
  if (range.count < rules_.delivery_count_limit) return set_state(range, DeliveryState::kAvailable);
  counters_.records_archived += size;
  give_up(range, false);
}

void DeliveryWindow::give_up(Range& range, bool rejected) {
  range.rejected = rejected;
  set_state(range, rules_.dead_letters ? DeliveryState::kArchiving : DeliveryState::kArchived);
}

void DeliveryWindow::release_all(LockOwner owner) {
  update(start_, end_ - 1, [&](Range& range, uint64_t size) {
    if (range.owner != owner) return;
    counters_.records_released += size;
    release(range, size);
  });
}

void DeliveryWindow::expire(uint64_t now_ns) {
  if (now_ns < next_expiry_ns_) return;
  next_expiry_ns_ = kNever;
  update(start_, end_ - 1, [&](Range& range, uint64_t size) {
    if (range.state != DeliveryState::kAcquired) return;
    if (range.expires_ns > now_ns) {
      next_expiry_ns_ = std::min(next_expiry_ns_, range.expires_ns);
      return;
    }
    counters_.expired_locks += size;
    release(range, size);
  });
}

// ---------------------------------------------------------------- storing

ShareState DeliveryWindow::changes_after(uint64_t version) const {
  ShareState state;
  state.start_offset = start_;
  int64_t finished = 0;
  for (const auto& [first, range] : ranges_) {
    if (is_finished(range.state)) finished += range.last - first + 1;
    if (range.version <= version) continue;
    StateBatch batch{first, range.last, range.state, range.count};
    // These records were released and have been acquired again. Only the release is stored.
    if (range.state == DeliveryState::kAcquired) {
      batch.state = DeliveryState::kAvailable;
      --batch.delivery_count;
    }
    StateBatch* before = state.batches.empty() ? nullptr : &state.batches.back();
    if (before != nullptr && before->last_offset + 1 == first && before->state == batch.state &&
        before->delivery_count == batch.delivery_count) {
      before->last_offset = batch.last_offset;
    } else {
      state.batches.push_back(batch);
    }
  }
  state.delivery_complete_count = static_cast<int32_t>(std::min<int64_t>(finished, INT32_MAX));
  return state;
}

std::vector<DeliveryWindow::Archiving> DeliveryWindow::archiving(uint64_t version, size_t max_ranges) const {
  std::vector<Archiving> found;
  for (const auto& [first, range] : ranges_) {
    if (found.size() == max_ranges) break;
    if (range.state != DeliveryState::kArchiving || range.version > version) continue;
    found.push_back({{first, range.last, range.state, range.count}, range.rejected});
  }
  return found;
}

void DeliveryWindow::finish_archiving(int64_t first_offset, int64_t last_offset) {
  update(first_offset, last_offset, [this](Range& range, uint64_t) {
    if (range.state == DeliveryState::kArchiving) set_state(range, DeliveryState::kArchived);
  });
}

}  // namespace pelton::broker::share
