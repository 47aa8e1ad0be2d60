// Runs CommitChoice against a model in which a queue of bytes drains at the speed of the present way.
#include "storage/file/commit_choice.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>

#include "storage/file/write_budget.h"

namespace pelton::storage::test {
namespace {

// Rates are in MB/s, and times in ms.
struct ModelledLoad {
  ModelledLoad() {
    choice.set_device_counter([this] { return static_cast<uint64_t>(device_bytes); });
  }

  // Returns for how long group commits were in use.
  int run(double rate, int seconds) {
    constexpr double kStepMs = 10;
    int grouped_ms = 0;
    for (int step = 0; step < seconds * 100; ++step) {
      const bool grouped = choice.uses_groups(LoadShare::kLarge);
      changes += static_cast<int>(grouped != was_grouped);
      was_grouped = grouped;
      grouped_ms += grouped ? static_cast<int>(kStepMs) : 0;
      const double left = device_rate - foreign_rate;
      const double speed = grouped ? left * group_efficiency : left / journal_writes;
      const double appended = std::min(rate * 1000 * kStepMs, window - queued);
      const double written = std::min(queued + appended, speed * 1000 * kStepMs);
      queued += appended - written;
      device_bytes += (written * (grouped ? 1.15 : journal_writes)) + (foreign_rate * 1000 * kStepMs);
      now_ns += static_cast<uint64_t>(kStepMs * 1e6);
      const auto bytes = static_cast<uint64_t>(appended);
      const double waiting = (queued * kStepMs) + (appended * (grouped ? 12 : 1.5));
      choice.report({.bytes = bytes,
                     .journaled_bytes = grouped ? 0 : bytes,
                     .medium_bytes = share == LoadShare::kMedium ? bytes : 0,
                     .large_bytes = share == LoadShare::kLarge ? bytes : 0,
                     .waiting_byte_us = static_cast<uint64_t>(waiting * 1000)},
                    now_ns);
    }
    return grouped_ms;
  }

  double device_rate = 125;
  double foreign_rate = 0;
  double journal_writes = 2;
  double group_efficiency = 0.85;
  double window = 4.5e6;
  LoadShare share = LoadShare::kLarge;

  WriteBudget budget;
  CommitChoice choice{budget};
  uint64_t now_ns = 0;
  double queued = 0;
  double device_bytes = 0;
  bool was_grouped = false;
  int changes = 0;
};

TEST(CommitChoice, RisingAndFallingLoadsChangeTheWayOnceEach) {
  ModelledLoad load;
  for (const int rate : {10, 20, 30, 40, 50, 60}) EXPECT_EQ(load.run(rate, 30), 0) << rate;
  for (const int rate : {70, 80, 90, 100, 70}) EXPECT_GE(load.run(rate, 30), 29'000) << rate;
  EXPECT_EQ(load.changes, 1);
  EXPECT_FALSE(load.choice.uses_groups(LoadShare::kMedium));
  EXPECT_LE(load.run(40, 30), 2000);
  EXPECT_EQ(load.changes, 2);
}

TEST(CommitChoice, ALoadJustBeyondTheJournalsLimitStaysInGroups) {
  ModelledLoad load;
  load.run(50, 10);
  EXPECT_GE(load.run(63, 120), 115'000);
  EXPECT_LE(load.changes, 3);
}

TEST(CommitChoice, ASlowDiskIsLearned) {
  for (const double device_rate : {50, 10}) {
    ModelledLoad load;
    load.device_rate = device_rate;
    EXPECT_GE(load.run(0.7 * device_rate, 60), 55'000);
    EXPECT_LE(load.changes, 3);
  }
}

TEST(CommitChoice, GroupsThatMeasureWorseGetRareTrials) {
  ModelledLoad load;
  load.group_efficiency = 0.3;
  EXPECT_LE(load.run(200, 600), 6000);
  EXPECT_GT(load.changes, 0);
  load.run(1, 2);
  load.group_efficiency = 0.85;
  EXPECT_GE(load.run(200, 10), 9000) << "the next load has a trial of its own";
}

TEST(CommitChoice, SmallLogsNeverLeaveAndMediumOnesIfTheyAreTheLoad) {
  ModelledLoad load;
  load.share = LoadShare::kSmall;
  EXPECT_EQ(load.run(200, 10), 0);
  load.share = LoadShare::kMedium;
  load.run(200, 10);
  EXPECT_TRUE(load.choice.uses_groups(LoadShare::kMedium));
  EXPECT_FALSE(load.choice.uses_groups(LoadShare::kSmall));
}

TEST(CommitChoice, TheJournalReturnsWhenAnotherProcessLeavesTheDisk) {
  ModelledLoad load;
  load.foreign_rate = 30;
  EXPECT_GE(load.run(55, 30), 28'000);
  load.foreign_rate = 0;
  EXPECT_LE(load.run(45, 30), 2000);
}

TEST(CommitChoice, AReaderOfTheDiskPreventsNoTrial) {
  ModelledLoad load;
  load.foreign_rate = 40;
  EXPECT_GE(load.run(70, 30), 28'000);
}

TEST(CommitChoice, AJournalWithOverheadsIsTriedEverMoreRarely) {
  ModelledLoad load;
  load.journal_writes = 2.6;
  EXPECT_GE(load.run(50, 120), 100'000);
  EXPECT_EQ(load.run(50, 300), 300'000);
}

TEST(CommitChoice, AStallOfALightLoadEndsInTheJournal) {
  ModelledLoad load;
  load.window = 100e6;
  load.run(20, 5);
  load.device_rate = 0;
  load.run(20, 2);
  load.device_rate = 125;
  load.run(20, 5);
  EXPECT_EQ(load.run(20, 30), 0);
}

}  // namespace
}  // namespace pelton::storage::test
