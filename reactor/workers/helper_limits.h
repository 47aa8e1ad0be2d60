// What bounds the work at the helper threads: how many jobs a shard may have there (HelperAdmission), and how much
// memory their results may take (HelperMemory). A shard takes no lock for either.
//
// Owner: HelperThreads.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "reactor/workers/helper_turns.h"

namespace pelton {

// Counts the jobs of one shard that have not come home. That shard's alone.
class HelperAdmission {
 public:
  struct Limits {
    size_t of_client = 1'024;
    size_t of_address = 4 * 1'024;
    size_t total = 8 * 1'024;
  };
  explicit HelperAdmission(const Limits& limits) : limits_(limits) {}

  // False: too many are away, and this one is not counted.
  bool admit(const HelperTurn& turn);
  void came_home(const HelperTurn& turn);

 private:
  Limits limits_;
  std::unordered_map<uint64_t, size_t> clients_, addresses_;  // who has any
  size_t total_ = 0;
};

// What the begun jobs of one request have reserved and not given back. The request outlives it: destroyed at zero.
struct HelperLoan {
  std::atomic<size_t> bytes{0};
};

// Loans stay below the limit together, but for one at a time, which may grow until it is given back: else requests that
// each have a part of what they need would wait for each other. How large one loan becomes is bounded by its owner.
// One that is lent to just as it is given back may keep that job's bytes beside the next that grows.
class HelperMemory {
 public:
  explicit HelperMemory(size_t limit) : limit_(limit) {}

  // Both by one helper at a time.
  bool may_lend(const HelperLoan& loan, size_t bytes) const;
  void lend(HelperLoan& loan, size_t bytes);
  // From any thread.
  void take_back(HelperLoan& loan, size_t bytes);
  size_t lent() const { return lent_; }
  size_t limit() const { return limit_; }

 private:
  const size_t limit_;
  std::atomic<size_t> lent_{0};
  std::atomic<const HelperLoan*> overdrawn_{nullptr};  // only compared
};

}  // namespace pelton
