#include "broker/server/service/disk_trial.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>

#include "broker/server/service/check_disk.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::disk_trial_test {
namespace {

using pelton::test::TempDir;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr auto kShortPhase = std::chrono::milliseconds(5);

TEST(DiskTrial, MeasuresEachPhaseAndRemovesEvenAnEarlierFile) {
  for (const bool wants_journal : {false, true}) {
    const TempDir directory;
    const std::string path = directory.path() + "/trial";
    std::ofstream(path) << "a killed test has left this";
    const auto trial = run_disk_trial(path, wants_journal, kShortPhase);
    ASSERT_TRUE(trial) << to_string(trial.error());
    EXPECT_TRUE(wants_journal || !trial->journal);
    for (const WriteLatency& latency : {trial->alone, trial->beside_writeback, trial->beside_deletion}) {
      EXPECT_GE(latency.writes, 1U);
      EXPECT_LE(latency.p50_ms, latency.p99_ms);
      EXPECT_LE(latency.p99_ms, latency.max_ms);
    }
    EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
  }
}

TEST(DiskTrial, ReturnsTheErrorOfTheFileSystem) {
  const TempDir directory;
  const auto trial = run_disk_trial(directory.path() + "/missing/trial", true, kShortPhase);
  ASSERT_FALSE(trial);
  EXPECT_EQ(trial.error().code, ENOENT);
}

DiskTrial steady_trial(double ms) {
  const WriteLatency latency{.writes = 1000, .p50_ms = ms, .p99_ms = 2 * ms, .max_ms = 3 * ms};
  return {.journal = true, .alone = latency, .beside_writeback = latency, .beside_deletion = latency};
}

TEST(DiskTrial, EachFindingHasItsAdvice) {
  EXPECT_THAT(advise_on_trial(steady_trial(0.2), true), ElementsAre(HasSubstr("needs no change")));
  EXPECT_THAT(advise_on_trial(steady_trial(8), true), ElementsAre(HasSubstr("NVMe")));
  EXPECT_THAT(advise_on_trial(steady_trial(0.002), true), ElementsAre(HasSubstr("too fast")));

  DiskTrial trial = steady_trial(0.2);
  trial.journal = false;
  EXPECT_THAT(advise_on_trial(trial, true), ElementsAre(HasSubstr("O_DIRECT")));
  EXPECT_THAT(advise_on_trial(trial, false), ElementsAre(HasSubstr("pelton.journal.bytes")));

  trial = steady_trial(0.2);
  trial.beside_writeback.p99_ms = trial.beside_deletion.p99_ms = 20;
  EXPECT_THAT(advise_on_trial(trial, true), ElementsAre(HasSubstr("writeback"), HasSubstr("discard")));
  trial.alone.p99_ms = 20;
  EXPECT_THAT(advise_on_trial(trial, true), ElementsAre(HasSubstr("other writers")));
}

}  // namespace
}  // namespace pelton::broker::disk_trial_test
