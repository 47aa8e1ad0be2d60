#include "storage/segment/checked_runs.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::storage {

const CheckedRuns::Run* CheckedRuns::floor(int64_t offset) const {
  const auto later = std::ranges::upper_bound(runs_, offset, {}, [](const Run& run) { return run.begin.next_offset; });
  return later == runs_.begin() ? nullptr : &*std::prev(later);
}

const CheckedRuns::Run* CheckedRuns::after(const Run* run) const {
  const size_t index = run == nullptr ? 0 : static_cast<size_t>(run - runs_.data()) + 1;
  return index < runs_.size() ? &runs_[index] : nullptr;
}

void CheckedRuns::note_append(const ScanCursor& next, uint64_t now_ns) {
  if (runs_.empty() || !runs_.back().is_open()) {
    return add({.begin = next, .end = {.position = UINT64_MAX, .next_offset = INT64_MAX}}, now_ns);
  }
  if (Run& open = runs_.back(); !open.is_fresh(next.position, now_ns)) {
    open.fresh_from = next.position;
    open.fresh_to = open.end;
    open.fresh_until_ns = now_ns + kFreshNs;
  }
}

void CheckedRuns::add(Run run, uint64_t now_ns, uint64_t fresh_ns) {
  run.fresh_from = run.begin.position;
  run.fresh_to = run.end;
  run.fresh_until_ns = now_ns + fresh_ns;
  if (runs_.size() >= kMaxRuns) {
    runs_.erase(std::ranges::min_element(runs_.begin(), std::prev(runs_.end()), {}, &Run::fresh_until_ns));
  }
  const Run added = run;
  for (const Run& old : std::exchange(runs_, {})) {
    const bool joins = old.error == 0 && added.error == 0 && old.begin.position <= added.end.position &&
                       added.begin.position <= old.end.position;
    if (joins) {
      if (old.begin.next_offset < run.begin.next_offset) run.begin = old.begin;
      if (old.end.next_offset > run.end.next_offset) run.end = old.end;
      continue;
    }
    if (old.begin.position < added.begin.position) {
      Run& head = runs_.emplace_back(old);
      if (old.end.position > added.begin.position) head.end = added.begin;
    }
    if (old.end.position > added.end.position) {
      Run& rest = runs_.emplace_back(old);
      if (old.begin.position < added.end.position) rest.begin = added.end;
    }
  }
  const auto begin_of = [](const Run& each) { return each.begin.position; };
  runs_.insert(std::ranges::lower_bound(runs_, run.begin.position, {}, begin_of), run);
}

void CheckedRuns::forget(const ScanCursor& file_end) {
  std::erase_if(runs_, [](const Run& run) { return run.error == 0 && !run.is_open(); });
  if (!runs_.empty() && runs_.back().is_open()) runs_.back().begin = file_end;
}

}  // namespace pelton::storage
