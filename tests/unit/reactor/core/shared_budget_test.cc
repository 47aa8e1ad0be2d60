#include "reactor/core/shared_budget.h"

#include <gtest/gtest.h>

#include <atomic>
#include <barrier>
#include <cstddef>
#include <thread>
#include <vector>

namespace pelton::shared_budget_test {
namespace {

TEST(SharedBudget, LoansAreBoundedAndReturned) {
  SharedBudget budget({.guaranteed = 40, .max_loan = 100, .pool = 150});
  BudgetAccount first(budget);
  BudgetAccount second(budget);
  first.set_used(1000);
  EXPECT_EQ(first.limit(), 140U);
  EXPECT_EQ(second.limit(), 90U);
  second.set_used(1000);
  EXPECT_EQ(first.limit(), 140U);
  EXPECT_EQ(BudgetAccount(budget).limit(), 40U);
  first.set_used(40);
  EXPECT_EQ(second.limit(), 140U);
}

TEST(SharedBudget, OtherShardsCannotTakeTheCoveredPart) {
  SharedBudget budget({.guaranteed = 40, .max_loan = 100, .pool = 100, .cover_percent = 200});
  BudgetAccount first(budget);
  BudgetAccount second(budget);
  first.set_used(50);
  second.set_used(1000);
  EXPECT_EQ(first.limit(), 100U);
  EXPECT_EQ(second.limit(), 80U);
}

TEST(SharedBudget, ASmallerPoolLendsNothingUntilItsLoansFit) {
  SharedBudget budget({.max_loan = 100, .pool = 200});
  const SharedBudget smaller({.max_loan = 50, .pool = 60});
  BudgetAccount first(budget);
  BudgetAccount second(budget);
  BudgetAccount idle(budget);
  first.set_used(100);
  second.set_used(40);
  for (BudgetAccount* account : {&first, &second, &idle}) account->resize(smaller);
  EXPECT_EQ(first.limit(), 50U);
  EXPECT_EQ(idle.limit(), 0U);
  first.set_used(0);
  EXPECT_EQ(idle.limit(), 20U);
  idle.resize(budget);
  EXPECT_EQ(idle.limit(), 100U);
}

TEST(SharedBudget, BorrowersSeeAShortageOnce) {
  SharedBudget budget({.max_loan = 10, .pool = 10});
  BudgetAccount borrower(budget);
  BudgetAccount other(budget);
  borrower.set_used(10);
  borrower.report_shortage();
  EXPECT_FALSE(borrower.poll_shortage());
  other.report_shortage();
  EXPECT_FALSE(other.poll_shortage());
  EXPECT_TRUE(borrower.poll_shortage());
  EXPECT_FALSE(borrower.poll_shortage());
}

TEST(SharedBudget, ThreadsBorrowExactlyThePool) {
  constexpr size_t kThreads = 4;
  constexpr size_t kPool = 1000;
  SharedBudget budget({.max_loan = kPool, .pool = kPool});
  std::barrier phase(kThreads);
  std::atomic<size_t> granted = 0;
  const auto compete = [&] {
    BudgetAccount account(budget);
    phase.arrive_and_wait();
    for (size_t step = 0; step < 50'000; ++step) {
      account.set_used(step * 37 % kPool);
      account.report_shortage();
      account.poll_shortage();
    }
    account.set_used(kPool);
    phase.arrive_and_wait();
    granted += account.limit();
    phase.arrive_and_wait();
  };
  std::vector<std::thread> threads(kThreads);
  for (std::thread& thread : threads) thread = std::thread(compete);
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(granted, kPool);
  EXPECT_EQ(BudgetAccount(budget).limit(), kPool);
}

}  // namespace
}  // namespace pelton::shared_budget_test
