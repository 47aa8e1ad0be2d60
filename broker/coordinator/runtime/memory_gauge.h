// MemoryGauge estimates the memory of one shard's coordinators of one kind, and decides whether a request may add to
// it. New keys, such as groups or transactional ids, leave 1/4 of the limit to established ones. A log is always
// loaded whole, and no key is dropped for memory. See "Groups and transactional IDs" in docs/limits.md.
//
// Only its shard uses it. It outlives the coordinators.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/coordinator/runtime/prefix_tally.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

// What an entry of a map takes beside its content, about.
inline constexpr size_t kNodeBytes = 64;

class MemoryGauge {
 public:
  // The status warns from this fill() on, as does the alert PeltonCoordinatorMemoryFilling.
  static constexpr double kWarningFill = 0.75;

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
  size_t limit() const { return account_.unrestricted_limit(); }
  // Returns whether the process nears its own limit. That stops only new keys.
  bool is_restricted() const { return account_.is_restricted(); }
  // Returns the used part of the room for new keys, in this shard or in the pool that it shares. It can exceed 1.
  double fill() const;
  // Returns whether limit() rejects new keys, or is about to.
  bool is_full() const;
  // Returns the prefix of keys that holds the most memory. Its text is empty if no prefix stands out.
  PrefixTally::Prefix largest_prefix() const;
  bool poll_shortage() { return account_.poll_shortage(); }
  // Returns the number of requests that admits() has rejected.
  uint64_t turned_away() const { return turned_away_; }

  // Returns how many bytes a new or an established key may add.
  size_t room(bool is_new = false) const;
  // Returns whether a request may add `bytes`, and reports a rejection.
  bool admits(size_t bytes, bool is_new = false);

  // Follows a dynamic change of the budget.
  void resize(const SharedBudget& resized);
  // Call it after a load. Established keys may then add 1/3 to the usage, even if that exceeds the limit.
  void accept_usage() { accepted_ = used(); }

  // `key` is empty for memory that counts for no prefix.
  void change(std::string_view key, size_t old_bytes, size_t new_bytes);

 private:
  BudgetAccount account_;
  Relief* const relief_;
  size_t accepted_ = 0;  // This is the lowest usage since accept_usage().
  uint64_t turned_away_ = 0;
  size_t last_rejected_bytes_ = 0;
  PrefixTally prefixes_;
};

// One object's share of a gauge; gone with the object.
class MemoryCharge {
 public:
  explicit MemoryCharge(MemoryGauge& gauge) : gauge_(gauge) {}
  ~MemoryCharge() { set(0); }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;

  // Counts the charge for the prefixes of a key, which must outlive it. Call it before the first set().
  void attribute_to(const std::string& key) { key_ = &key; }
  size_t bytes() const { return bytes_; }
  void set(size_t bytes) {
    if (bytes != bytes_) gauge_.change(key_ != nullptr ? *key_ : std::string_view(), bytes_, bytes);
    bytes_ = bytes;
  }

 private:
  MemoryGauge& gauge_;
  const std::string* key_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace pelton::broker
