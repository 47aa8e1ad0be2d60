#include "storage/journal/journal_space.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "reactor/base/check.h"

namespace pelton::storage {

void JournalSpace::Rounds::add(JournalExtent extent) {
  bytes += extent.length;
  if (!extents.empty() && extents.back().end() == extent.position) {
    extents.back().length += extent.length;
  } else {
    extents.push_back(extent);
  }
}

uint64_t JournalSpace::room() const {
  return free_.empty() ? 0 : std::ranges::max(free_, {}, &JournalExtent::length).length;
}

void JournalSpace::add_free(JournalExtent extent) {
  auto next = std::ranges::lower_bound(free_, extent.position, {}, &JournalExtent::position);
  if (next != free_.end() && next->position == extent.end()) {
    extent.length += next->length;
    next = free_.erase(next);
  }
  if (next != free_.begin() && std::prev(next)->end() == extent.position) {
    std::prev(next)->length += extent.length;
  } else {
    free_.insert(next, extent);
  }
}

void JournalSpace::extend(uint64_t size) {
  add_free({.position = size_, .length = size - size_});
  size_ = size;
}

bool JournalSpace::shorten(uint64_t size) {
  if (size >= size_ || free_.empty() || free_.back().position > size || free_.back().end() < size_) return false;
  free_.back().length = size - free_.back().position;
  if (free_.back().length == 0) free_.pop_back();
  size_ = size;
  return true;
}

uint64_t JournalSpace::take(uint64_t bytes, uint64_t preferred_end) {
  const auto fits = [bytes](const JournalExtent& extent) { return extent.length >= bytes; };
  auto chosen = std::ranges::find_if(free_, [&](const JournalExtent& extent) {
    return fits(extent) && extent.position >= head_ && extent.position + bytes <= preferred_end;
  });
  if (chosen == free_.end()) chosen = std::ranges::find_if(free_, fits);
  CHECK(chosen != free_.end());
  const uint64_t position = chosen->position;
  since_cut_.add({.position = position, .length = bytes});
  head_ = chosen->position += bytes;
  chosen->length -= bytes;
  if (chosen->length == 0) free_.erase(chosen);
  return position;
}

void JournalSpace::cut() {
  for (const JournalExtent& extent : std::exchange(since_cut_, {}).extents) before_cut_.add(extent);
}

void JournalSpace::release() {
  for (const JournalExtent& extent : std::exchange(before_cut_, {}).extents) add_free(extent);
}

}  // namespace pelton::storage
