// The rules for a follower that alone holds back a commit (docs/design/slow-followers.md). They do no I/O and read no
// clock. "The limit" is pelton.follower.stall.ms.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "reactor/base/backoff.h"

namespace pelton::broker {

// A leader checks this many times per limit. It counts checks instead of time, so its own pause counts as one check.
inline constexpr uint32_t kChecksPerStall = 8;

// What the followers that would remain have reported about their copies.
enum class RemainingCopies : uint8_t { kUnknown, kQueried, kIntact, kInDoubt };

// The state of a led partition at one check.
struct StallFacts {
  int32_t follower = -1;  // This follower has the lowest end of those that the high watermark waits for.
  int64_t follower_end = 0;
  int64_t others_end = 0;  // The high watermark could advance to this offset without the follower.
  int64_t leader_end = 0;
  size_t remaining = 0;  // This is the number of the other members of the ISR, including the leader.
  size_t min_isr = 0;
  bool remaining_work = false;  // Their brokers are active, their directories online, and the leader's log is intact.
  bool changing = false;        // A change of the ISR or a handover is in progress.
  bool others_late = false;     // One of the remaining followers holds back another partition.
  RemainingCopies copies = RemainingCopies::kUnknown;
};

// The wait of one record for one follower.
struct FollowerStall {
  int32_t follower = -1;  // It is -1 if no record waits for a single follower.
  int64_t offset = 0;     // The wait ends when the follower reaches this offset.
  int64_t others_end = 0;
  uint32_t age = 0;        // This is the number of checks since the wait began, up to kChecksPerStall.
  uint32_t counted = 0;    // These checks count against the follower, because the other replicas kept up.
  uint32_t uncounted = 0;  // These checks count as soon as the other replicas advance.

  // Returns whether the wait is long enough to suggest that this follower is overloaded too, where another one lags.
  [[nodiscard]] constexpr bool is_late() const { return age >= kChecksPerStall / 2; }
};

// Returns whether the follower alone holds back a record, and the partition could continue without it.
[[nodiscard]] constexpr bool may_continue_without(const StallFacts& facts) {
  return facts.follower >= 0 && facts.follower_end < facts.others_end && facts.remaining_work && !facts.changing &&
         facts.remaining >= std::max<size_t>(facts.min_isr, 2);
}

// Returns the state of the wait after one more check.
[[nodiscard]] constexpr FollowerStall advance_stall(FollowerStall stall, const StallFacts& facts) {
  if (!may_continue_without(facts)) return {};
  if (stall.follower != facts.follower || facts.follower_end >= stall.offset || facts.others_end < stall.offset) {
    return {.follower = facts.follower, .offset = facts.others_end, .others_end = facts.others_end};
  }
  stall.age = std::min(stall.age + 1, kChecksPerStall);
  // If all followers have stood still, the first to continue must not condemn the others.
  stall.uncounted = std::min(stall.uncounted + 1, kChecksPerStall / 2);
  if (facts.others_late || facts.copies == RemainingCopies::kInDoubt) {
    stall.counted = stall.uncounted = 0;
  } else if (facts.others_end > stall.others_end || facts.others_end >= facts.leader_end) {
    // A late report may have been delayed by the same cause as the follower, which therefore gets two more checks.
    const uint32_t max_counted = facts.copies == RemainingCopies::kIntact ? kChecksPerStall : kChecksPerStall - 2;
    stall.counted = std::min(stall.counted + stall.uncounted, max_counted);
    stall.uncounted = 0;
  }
  stall.others_end = facts.others_end;
  return stall;
}

enum class StallAction : uint8_t { kWait, kQueryCopies, kRemove };

// `stall` is the result of advance_stall(). The query starts halfway, so that it does not prolong the wait.
[[nodiscard]] constexpr StallAction judge_stall(const FollowerStall& stall, RemainingCopies copies) {
  if (stall.counted < kChecksPerStall / 2) return StallAction::kWait;
  if (copies == RemainingCopies::kUnknown) return StallAction::kQueryCopies;
  const bool due = stall.counted >= kChecksPerStall && stall.uncounted == 0;
  return due && copies == RemainingCopies::kIntact ? StallAction::kRemove : StallAction::kWait;
}

// Probation is the state of one follower of one partition, from its removal for a stall until it is in the ISR again.
class Probation {
 public:
  static constexpr uint64_t kFirstWaitNs = 1'000'000'000;
  static constexpr uint64_t kMaxWaitNs = 30'000'000'000;
  // A follower that has stayed in the ISR for this time starts without a wait again.
  static constexpr uint64_t kForgetNs = 300'000'000'000;
  // A follower that keeps up after its wait, but fetches just too late for this many limits, is waited for once.
  static constexpr uint64_t kLimitsUntilAwaited = 4;

  constexpr void begin(uint64_t limit_ns, uint64_t now_ns) {
    const bool again = active_ || (returned_ns_ && now_ns - *returned_ns_ < kForgetNs);
    const uint64_t wait_ns = again ? next_backoff(wait_ns_, std::max(kFirstWaitNs, 2 * limit_ns), kMaxWaitNs) : 0;
    *this = {};
    active_ = true;
    wait_ns_ = wait_ns;
  }
  // The follower has joined the ISR.
  constexpr void end(uint64_t now_ns) {
    if (active_) returned_ns_ = now_ns;
    active_ = false;
  }

  constexpr void on_fetch(int64_t end, int64_t high_watermark, uint64_t limit_ns, uint64_t now_ns) {
    if (!active_) return;
    if (end >= offset_) {
      if (!keeps_up_since_ns_) keeps_up_since_ns_ = now_ns;
      aim_at(high_watermark);
    }
    if (end >= high_watermark || !has_kept_up(wait_ns_, now_ns)) {
      too_late_since_ns_.reset();
    } else if (!too_late_since_ns_) {
      too_late_since_ns_ = now_ns;
    }
    awaited_ = too_late_since_ns_ && now_ns - *too_late_since_ns_ >= kLimitsUntilAwaited * limit_ns;
  }
  // A follower stops keeping up when it has lacked a committed record for the limit.
  constexpr void on_check(int64_t end, int64_t high_watermark) {
    if (!needs_checks(end, high_watermark)) return;
    if (end >= offset_) {
      aim_at(high_watermark);
    } else if (++checks_ >= kChecksPerStall) {
      keeps_up_since_ns_.reset();
      too_late_since_ns_.reset();
      awaited_ = false;
    }
  }

  [[nodiscard]] constexpr bool needs_checks(int64_t end, int64_t high_watermark) const {
    return active_ && keeps_up_since_ns_ && end < high_watermark;
  }
  // Returns whether the high watermark ignores the follower, unless it is in a proposal.
  [[nodiscard]] constexpr bool is_ignored() const { return active_ && !awaited_; }
  // The usual conditions for joining the ISR apply in addition.
  [[nodiscard]] constexpr bool may_return(bool under_min_isr, uint64_t now_ns) const {
    return !active_ || wait_ns_ == 0 || under_min_isr || has_kept_up(wait_ns_, now_ns);
  }
  [[nodiscard]] constexpr uint64_t wait_ns() const { return wait_ns_; }

 private:
  constexpr void aim_at(int64_t offset) {
    offset_ = offset;
    checks_ = 0;
  }
  [[nodiscard]] constexpr bool has_kept_up(uint64_t duration_ns, uint64_t now_ns) const {
    return keeps_up_since_ns_ && now_ns - *keeps_up_since_ns_ >= duration_ns;
  }

  bool active_ = false;
  bool awaited_ = false;
  uint32_t checks_ = 0;  // The follower has been below `offset_` for this many checks.
  int64_t offset_ = 0;
  uint64_t wait_ns_ = 0;
  std::optional<uint64_t> keeps_up_since_ns_;
  // From this time on, the follower could have returned, but each fetch was below the high watermark.
  std::optional<uint64_t> too_late_since_ns_;
  std::optional<uint64_t> returned_ns_;
};

}  // namespace pelton::broker
