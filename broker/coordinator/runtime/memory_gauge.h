// MemoryGauge: about how much the groups of a shard keep in memory, and how much they may. Above the limit
// requests that would make it more are turned away; what a log holds is loaded in any case.
//
// Owner shard: that of its groups, which it outlives.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "reactor/base/check.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

// What an entry of a map takes beside its content, about.
inline constexpr size_t kNodeBytes = 64;

class MemoryGauge {
 public:
  // Told when something is turned away: what nobody needs should go.
  class Relief {
   public:
    virtual void memory_is_short() = 0;

   protected:
    ~Relief() = default;
  };

  explicit MemoryGauge(size_t limit, Relief* relief = nullptr) : account_(limit), relief_(relief) {}
  MemoryGauge(SharedBudget& budget, Relief* relief) : account_(budget), relief_(relief) {}
  MemoryGauge(const MemoryGauge&) = delete;
  MemoryGauge& operator=(const MemoryGauge&) = delete;

  size_t used() const { return account_.used(); }
  size_t limit() const { return account_.limit(); }
  bool poll_shortage() { return account_.poll_shortage(); }
  // Requests that were, since the start.
  uint64_t turned_away() const { return turned_away_; }
  // Whether a request may add `bytes`.
  bool admits(size_t bytes) {
    if (bytes == 0 || bytes <= std::max(limit(), used()) - used()) return true;
    ++turned_away_;
    account_.report_shortage();
    if (relief_ != nullptr) relief_->memory_is_short();
    return false;
  }

  void add(size_t bytes) { account_.add(bytes); }
  void take_off(size_t bytes) {
    CHECK(bytes <= used(), "memory is taken off once");
    account_.subtract(bytes);
  }

 private:
  BudgetAccount account_;
  Relief* const relief_;
  uint64_t turned_away_ = 0;
};

// One object's share of a gauge; gone with the object.
class MemoryCharge {
 public:
  explicit MemoryCharge(MemoryGauge& gauge) : gauge_(gauge) {}
  ~MemoryCharge() { gauge_.take_off(bytes_); }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;

  size_t bytes() const { return bytes_; }
  void set(size_t bytes) {
    if (bytes < bytes_) gauge_.take_off(bytes_ - bytes);
    if (bytes > bytes_) gauge_.add(bytes - bytes_);
    bytes_ = bytes;
  }

 private:
  MemoryGauge& gauge_;
  size_t bytes_ = 0;
};

}  // namespace pelton::broker
