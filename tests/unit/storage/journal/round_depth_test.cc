#include "storage/journal/round_depth.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

namespace pelton::storage::test {
namespace {

constexpr uint64_t kMicrosecond = 1000;
constexpr uint64_t kSecond = 1'000'000'000;

struct Disk {
  uint64_t latency_us = 0;
  uint64_t operations_per_s = 0;
};

// A journal that always has entries writes to a disk that spaces its operations evenly.
class BusyJournal {
 public:
  explicit BusyJournal(size_t journals = 1) : depth_(journals) {}

  // Returns the latencies of the rounds in ascending order.
  std::vector<uint64_t> run(Disk disk, uint64_t seconds) {
    std::vector<uint64_t> latencies_us;
    for (const uint64_t end_ns = now_ns_ + (seconds * kSecond); now_ns_ < end_ns; now_ns_ += 50 * kMicrosecond) {
      for (; !rounds_.empty() && rounds_.front().end_ns <= now_ns_; rounds_.pop_front()) {
        depth_.on_ended(rounds_.front().overlaps, now_ns_ - rounds_.front().start_ns, now_ns_);
        latencies_us.push_back((now_ns_ - rounds_.front().start_ns) / kMicrosecond);
      }
      if (!depth_.admits(rounds_.size(), now_ns_)) continue;
      depth_.on_started(now_ns_);
      const uint64_t turn_ns = std::max(now_ns_, free_ns_);
      free_ns_ = turn_ns + (kSecond / disk.operations_per_s);
      rounds_.push_back({now_ns_, turn_ns + (disk.latency_us * kMicrosecond), !rounds_.empty()});
    }
    std::ranges::sort(latencies_us);
    return latencies_us;
  }

 private:
  struct Round {
    uint64_t start_ns;
    uint64_t end_ns;
    bool overlaps;
  };

  RoundDepth depth_;
  std::deque<Round> rounds_;
  uint64_t now_ns_ = kSecond;
  uint64_t free_ns_ = 0;
};

TEST(RoundDepth, TheRoundsOfAllJournalsStayWithinTheirRate) {
  EXPECT_NEAR(BusyJournal(1).run({1000, 100'000}, 10).size(), 19'900, 100);
  EXPECT_NEAR(BusyJournal(2).run({1500, 100'000}, 10).size(), 9950, 50);
}

TEST(RoundDepth, AFastDiskIsNotHeldBack) { EXPECT_GE(BusyJournal().run({100, 100'000}, 1).size(), 9999U); }

TEST(RoundDepth, ADiskWithoutSpareOperationsGetsOneRoundAtATime) {
  const std::vector<uint64_t> latencies_us = BusyJournal().run({2000, 500}, 60);
  EXPECT_EQ(latencies_us[latencies_us.size() * 99 / 100], 2000U);
}

TEST(RoundDepth, ABusyDiskAtTheStartDoesNotMakeOverlapLookHarmless) {
  BusyJournal journal;
  journal.run({10'000, 500}, 1);
  const std::vector<uint64_t> latencies_us = journal.run({2000, 500}, 5);
  EXPECT_EQ(latencies_us[latencies_us.size() * 8 / 10], 2000U);
}

TEST(RoundDepth, OverlapReturnsWhenTheDiskHasSpareOperationsAgain) {
  BusyJournal journal;
  journal.run({2000, 500}, 200);
  journal.run({2000, 100'000}, 70);
  EXPECT_GT(journal.run({2000, 100'000}, 1).size(), 1900U);
}

}  // namespace
}  // namespace pelton::storage::test
