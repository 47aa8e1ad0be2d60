#include "broker/coordinator/runtime/memory_gauge.h"

#include <algorithm>

#include "reactor/base/check.h"

namespace pelton::broker {

double MemoryGauge::fill() const {
  const size_t for_new_keys = std::max<size_t>(account_.max_limit() / 4 * 3, 1);
  return std::max(static_cast<double>(used()) / static_cast<double>(for_new_keys), account_.pool_fill());
}

// A request is rejected when it does not fit, so some room remains. A very large request proves nothing.
bool MemoryGauge::is_full() const {
  return room(/*is_new=*/true) <= std::clamp(last_rejected_bytes_, limit() / 200, limit() / 8);
}

PrefixTally::Prefix MemoryGauge::largest_prefix() const {
  const PrefixTally::Prefix largest = prefixes_.largest();
  return largest.bytes > used() / 10 ? largest : PrefixTally::Prefix();
}

size_t MemoryGauge::room(bool is_new) const {
  const size_t ceiling = is_new ? limit() / 4 * 3 : std::max(limit(), accepted_ / 3 * 4);
  return ceiling - std::min(ceiling, used());
}

bool MemoryGauge::admits(size_t bytes, bool is_new) {
  if (bytes == 0 || (bytes <= room(is_new) && !(is_new && is_restricted()))) return true;
  ++turned_away_;
  last_rejected_bytes_ = bytes;
  account_.report_shortage();
  if (relief_ != nullptr) relief_->memory_is_short();
  return false;
}

void MemoryGauge::resize(const SharedBudget& resized) {
  const size_t before = account_.max_limit();
  account_.resize(resized);
  if (account_.max_limit() != before) accept_usage();
}

void MemoryGauge::change(std::string_view key, size_t old_bytes, size_t new_bytes) {
  CHECK(old_bytes <= used(), "memory is taken off once");
  account_.set_used(used() - old_bytes + new_bytes);
  accepted_ = std::min(accepted_, used());
  prefixes_.add(key, static_cast<int64_t>(new_bytes) - static_cast<int64_t>(old_bytes));
}

}  // namespace pelton::broker
