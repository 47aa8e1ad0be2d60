#include "storage/journal/journal_space.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "reactor/base/check.h"

namespace pelton::storage {

void JournalSpace::Extents::add(JournalExtent extent) {
  bytes += extent.length;
  auto next = std::ranges::lower_bound(list, extent.position, {}, &JournalExtent::position);
  if (next != list.end() && next->position == extent.end()) {
    extent.length += next->length;
    next = list.erase(next);
  }
  if (next != list.begin() && std::prev(next)->end() == extent.position) {
    std::prev(next)->length += extent.length;
  } else {
    list.insert(next, extent);
  }
}

void JournalSpace::Extents::remove(JournalExtent extent) {
  auto at = std::ranges::upper_bound(list, extent.position, {}, &JournalExtent::end);
  while (at != list.end() && at->position < extent.end()) {
    const JournalExtent met = *at;
    bytes -= std::min(met.end(), extent.end()) - std::max(met.position, extent.position);
    at = list.erase(at);
    if (met.position < extent.position) at = std::next(list.insert(at, {met.position, extent.position - met.position}));
    if (met.end() > extent.end()) at = list.insert(at, {extent.end(), met.end() - extent.end()});
  }
}

void JournalSpace::Extents::take_from(Extents& other) {
  for (const JournalExtent& extent : std::exchange(other, {}).list) add(extent);
}

uint64_t JournalSpace::room() const {
  return free_.list.empty() ? 0 : std::ranges::max(free_.list, {}, &JournalExtent::length).length;
}

void JournalSpace::take_out(JournalExtent extent) {
  free_.remove(extent);
  holes_.remove(extent);
  for (Extents& stale : stale_) stale.remove(extent);
}

void JournalSpace::extend(uint64_t size, bool is_hole) {
  if (is_hole) holes_.add({.position = size_, .length = size - size_});
  free_.add({.position = size_, .length = size - size_});
  size_ = size;
}

bool JournalSpace::shorten(uint64_t size) {
  if (size >= size_ || free_.list.empty() || free_.list.back().position > size || free_.list.back().end() < size_) {
    return false;
  }
  take_out({.position = size, .length = size_ - size});
  size_ = size;
  return true;
}

JournalExtent JournalSpace::take(uint64_t bytes, uint64_t preferred_end) {
  const auto fits = [bytes](const JournalExtent& extent) { return extent.length >= bytes; };
  auto chosen = std::ranges::find_if(free_.list, [&](const JournalExtent& extent) {
    return fits(extent) && extent.position >= head_ && extent.position + bytes <= preferred_end;
  });
  if (chosen == free_.list.end()) chosen = std::ranges::find_if(free_.list, fits);
  CHECK(chosen != free_.list.end());
  const JournalExtent round{.position = chosen->position, .length = bytes};
  take_out(round);
  head_ = round.end();
  return round;
}

void JournalSpace::cut() { before_cut_.take_from(since_cut_); }

void JournalSpace::release() {
  for (const JournalExtent& extent : before_cut_.list) stale_.front().add(extent);
  free_.take_from(before_cut_);
}

bool JournalSpace::has_stale() const {
  return std::ranges::any_of(stale_, [](const Extents& stale) { return stale.bytes > 0; });
}

void JournalSpace::age() {
  stale_[2].take_from(stale_[1]);
  stale_[1].take_from(stale_[0]);
}

std::optional<JournalExtent> JournalSpace::take_stale(uint64_t max_bytes) {
  if (stale_.back().list.empty()) return std::nullopt;
  // The rounds reach the end of the file last.
  const JournalExtent last = stale_.back().list.back();
  const uint64_t length = std::min(last.length, max_bytes);
  const JournalExtent blocks{.position = last.end() - length, .length = length};
  take_out(blocks);
  return blocks;
}

// Holes further ahead can wait, so the zeros take no more of the disk than the rounds do.
std::optional<JournalExtent> JournalSpace::take_hole(uint64_t max_bytes) {
  if (holes_.list.empty() || holes_.list.front().position > head_ + max_bytes) return std::nullopt;
  const JournalExtent blocks{.position = holes_.list.front().position,
                             .length = std::min(holes_.list.front().length, max_bytes)};
  take_out(blocks);
  return blocks;
}

}  // namespace pelton::storage
