// ReplicaSweep is the position of a sweep in steps over a std::set or std::map whose key is a ReplicaKey.
//
// Entries may come and go between two steps. One that is added before the position waits for the next sweep.
#pragma once

#include <cstddef>
#include <iterator>
#include <optional>

#include "broker/core/metadata/replica_key.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class ReplicaSweep {
 public:
  // Calls ended(entry) for further entries, and erases those for which it returns true. Returns whether the sweep is
  // complete, after which the next call starts another one. `cost` is that of one entry.
  template <class Entries, class Ended>
  bool step(Entries& entries, WorkStep& work, size_t cost, const Ended& ended) {
    for (auto entry = next_ ? entries.lower_bound(*next_) : entries.begin(); entry != entries.end();) {
      if (work.must_yield(cost)) {
        next_ = key_of(*entry);
        return false;
      }
      entry = ended(*entry) ? entries.erase(entry) : std::next(entry);
    }
    next_.reset();
    return true;
  }
  [[nodiscard]] bool in_progress() const { return next_.has_value(); }

 private:
  static ReplicaKey key_of(const ReplicaKey& key) { return key; }
  static ReplicaKey key_of(const auto& entry) { return entry.first; }

  std::optional<ReplicaKey> next_;
};

}  // namespace pelton::broker
