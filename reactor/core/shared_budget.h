// A budget that several shards use without a lock. Each shard has a guaranteed amount, and borrows more in chunks from
// a common pool. A shard that stays within its guarantee writes no shared memory.
//
// A loan is never revoked, so the loans exceed the pool only after that has shrunk. A caller checks limit() before it
// records its usage, so shards that compete for the rest of the pool can each exceed their limit by one request.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace pelton {

// Any thread may use it, through a BudgetAccount. It must outlive its accounts.
class alignas(64) SharedBudget {
 public:
  struct Terms {
    size_t guaranteed = 0;  // Each shard can always use this amount.
    size_t max_loan = 0;    // One shard can borrow this amount in addition.
    size_t pool = 0;        // All shards together can borrow this amount.
    // A shard borrows enough to cover this percentage of its usage. If it keeps a part of its limit free for urgent
    // work, a value above 100 prevents other shards from taking that part.
    size_t cover_percent = 100;
  };

  explicit SharedBudget(const Terms& terms) : terms_(terms), scarce_above_(terms.pool - terms.max_loan) {}

  // Returns whether loans have lowered the limit of any shard at some time since the previous call.
  bool poll_scarcity() { return scarce_.exchange(false) || is_scarce(); }
  // A restricted budget gives its accounts 1/4 of their limits. The end of a restriction wakes no waiter.
  void set_restricted(bool restricted) { restricted_.store(restricted, std::memory_order_relaxed); }
  [[nodiscard]] bool is_restricted() const { return restricted_.load(std::memory_order_relaxed); }

 private:
  friend class BudgetAccount;

  [[nodiscard]] size_t lent() const { return lent_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool is_scarce() const { return lent() > scarce_above_.load(std::memory_order_relaxed); }

  const Terms terms_;  // Accounts begin with these terms.
  std::atomic<size_t> scarce_above_;
  std::atomic<size_t> lent_ = 0;
  std::atomic<bool> scarce_ = false;  // A loan was returned while the pool was scarce.
  std::atomic<bool> restricted_ = false;
  std::atomic<uint64_t> shortages_ = 0;
};

// One shard's usage of a budget. Only that shard's thread may use it.
class BudgetAccount {
 public:
  explicit BudgetAccount(size_t fixed_limit) : terms_{.guaranteed = fixed_limit} {}
  explicit BudgetAccount(SharedBudget& budget) { draw_from(budget); }
  BudgetAccount(const BudgetAccount&) = delete;
  BudgetAccount& operator=(const BudgetAccount&) = delete;
  ~BudgetAccount() { set_used(0); }

  // Replaces a fixed limit with the budget. Call it before the account is used.
  void draw_from(SharedBudget& budget) {
    terms_ = budget.terms_;
    budget_ = &budget;
  }
  // Takes the terms of `resized`, and keeps drawing from the same pool. Every account of the budget must follow.
  void resize(const SharedBudget& resized) {
    terms_ = resized.terms_;
    budget_->scarce_above_.store(terms_.pool - terms_.max_loan, std::memory_order_relaxed);
    adjust_loan();
  }

  [[nodiscard]] size_t used() const { return used_; }
  [[nodiscard]] size_t max_limit() const { return terms_.guaranteed + terms_.max_loan; }
  // Returns the amount that this shard can use now, including the amount that it already uses.
  [[nodiscard]] size_t limit() const { return is_restricted() ? unrestricted_limit() / 4 : unrestricted_limit(); }
  [[nodiscard]] bool is_restricted() const { return budget_ != nullptr && budget_->is_restricted(); }
  [[nodiscard]] size_t unrestricted_limit() const {
    if (terms_.max_loan == 0) return terms_.guaranteed;
    return terms_.guaranteed + std::min(terms_.max_loan, loan_ + unlent(budget_->lent()));
  }
  // Returns the part of the pool that all shards together have borrowed.
  [[nodiscard]] double pool_fill() const {
    return terms_.pool == 0 ? 0 : static_cast<double>(budget_->lent()) / static_cast<double>(terms_.pool);
  }

  // The usage may exceed the limit.
  void set_used(size_t amount) {
    used_ = amount;
    if (terms_.max_loan > 0) adjust_loan();
  }
  void add(size_t amount) { set_used(used_ + amount); }
  void subtract(size_t amount) { set_used(used_ - amount); }

  // Call this after rejecting a request. It has no effect unless the loans of other shards have lowered the limit.
  void report_shortage() {
    if (unrestricted_limit() < max_limit()) budget_->shortages_.fetch_add(1, std::memory_order_relaxed);
  }
  // Returns whether this shard has a loan, and a shortage has been reported since the previous call.
  bool poll_shortage() {
    if (terms_.max_loan == 0) return false;
    const uint64_t previous = seen_shortages_;
    seen_shortages_ = budget_->shortages_.load(std::memory_order_relaxed);
    return loan_ > 0 && seen_shortages_ != previous;
  }

 private:
  [[nodiscard]] size_t unlent(size_t lent) const { return terms_.pool - std::min(terms_.pool, lent); }

  [[nodiscard]] size_t wanted_loan() const {
    const size_t covered = used_ * terms_.cover_percent / 100;
    if (covered <= terms_.guaranteed) return 0;
    const size_t chunk = std::max<size_t>(terms_.guaranteed / 4, 1);
    return std::min((covered - terms_.guaranteed + chunk - 1) / chunk * chunk, terms_.max_loan);
  }

  void adjust_loan() {
    const size_t wanted = wanted_loan();
    if (wanted < loan_) {
      if (budget_->is_scarce()) budget_->scarce_.store(true, std::memory_order_relaxed);
      budget_->lent_.fetch_sub(loan_ - wanted, std::memory_order_relaxed);
      loan_ = wanted;
    }
    while (loan_ < wanted) {
      size_t lent = budget_->lent();
      const size_t taken = std::min(unlent(lent), wanted - loan_);
      if (taken == 0) return;
      if (budget_->lent_.compare_exchange_weak(lent, lent + taken, std::memory_order_relaxed)) loan_ += taken;
    }
  }

  SharedBudget::Terms terms_;
  SharedBudget* budget_ = nullptr;
  size_t used_ = 0;
  size_t loan_ = 0;
  uint64_t seen_shortages_ = 0;
};

}  // namespace pelton
