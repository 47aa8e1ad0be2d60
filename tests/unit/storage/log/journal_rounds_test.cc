// Rounds that overlap, and what becomes of released ones.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "tests/unit/storage/log/journal_fixture.h"

namespace pelton::storage::test {
namespace {

class JournalRounds : public JournalTest {
 protected:
  static constexpr int kLoneRounds = 7;

  // The journal learns the latency of the disk from the rounds of another log.
  void SetUp() override {
    JournalTest::SetUp();
    if (IsSkipped()) return;
    Log& other = add_log(1);
    for (int i = 0; i < kLoneRounds; ++i) commit_alone(other);
    idle();
    first_round = parse(read_all(journal())).next_sequence;
  }
  void commit_alone(Log& log) {
    h.io.holds_writes = true;
    append_to(log);
    run();
    h.io.holds_writes = false;
    pass_ms(1);
  }
  // The next two offsets of "t-0" are then in two rounds in flight.
  void start_two_rounds() {
    h.io.holds_writes = true;
    commit();
    commit();
    ASSERT_EQ(h.io.writes.size(), 2U);
  }
  void end_second_round() {
    std::swap(h.io.writes[0], h.io.writes[1]);
    h.io.end_write();
    run();
  }
  [[nodiscard]] std::string journal_without_round(size_t index) const {
    std::string bytes = read_all(journal());
    for (size_t at = kJournalRingStart; at < bytes.size(); at += kJournalBlock) {
      const std::optional<JournalRoundHeader> header = parse_round_header(as_bytes(bytes).subspan(at), {});
      if (header && header->sequence == first_round + index) bytes.replace(at, kJournalBlock, kJournalBlock, '\0');
    }
    return bytes;
  }

  uint64_t first_round = 0;
};

TEST_F(JournalRounds, TheyAreAcknowledgedInOrder) {
  ASSERT_NO_FATAL_FAILURE(start_two_rounds());
  end_second_round();
  EXPECT_EQ(h.log->durable_end().offset, 1);
  h.io.end_write();
  run();
  EXPECT_EQ(h.log->durable_end().offset, 3);
}

TEST_F(JournalRounds, NoneIsAcknowledgedAfterOneThatFailed) {
  h.io.auto_complete = false;
  ASSERT_NO_FATAL_FAILURE(start_two_rounds());
  end_second_round();
  h.io.end_write(EIO);
  run();
  EXPECT_EQ(h.log->durable_end().offset, 1);
  h.io.auto_complete = true;
  h.io.holds_writes = false;
  run();
  EXPECT_EQ(h.log->synced_end().offset, 3);
}

TEST_F(JournalRounds, AGapIsDamageOnlyIfALaterRoundShowsThatItWasAcknowledged) {
  ASSERT_NO_FATAL_FAILURE(start_two_rounds());
  h.io.holds_writes = false;
  run();
  const Contents torn = parse(journal_without_round(0));
  EXPECT_FALSE(torn.damaged);
  EXPECT_EQ(torn.entries.size(), 0U);
  commit();
  const Contents damaged = parse(journal_without_round(0));
  EXPECT_TRUE(damaged.damaged);
  EXPECT_EQ(damaged.entries.size(), 2U);
}

TEST_F(JournalRounds, ALaterReplayAlsoIgnoresTheRoundsAfterAGap) {
  commit_alone(*h.log);
  ASSERT_NO_FATAL_FAILURE(start_two_rounds());
  h.io.holds_writes = false;
  run();
  lose_power();
  write_all(journal(), journal_without_round(1));
  std::filesystem::resize_file(segment(), 20);
  for (int replays = 0; replays < 2; ++replays) {
    ASSERT_TRUE(replay());
    ASSERT_TRUE(replayed->unfinished());
    EXPECT_EQ(live_entries(), 1U);
    EXPECT_FALSE(parse(read_all(journal())).damaged);
  }
}

TEST_F(JournalRounds, CheckpointsContinueWhileARoundIsAlwaysInFlight) {
  h.io.holds_writes = true;
  commit();
  for (int i = 0; i < 100; ++i) {
    h.io.time_ns += 1'000'000;
    commit();
    while (h.io.writes.size() > 1) h.io.end_write();
    run();
  }
  EXPECT_GT(h.log->synced_end().offset, 50);
  EXPECT_GT(h.storage->counters.journal_writes, 100U);
}

TEST_F(JournalRounds, ReleasedRoundsAreErasedOnceWithinTwoMinutes) {
  const std::string value(100, 's');
  commit({.value_bytes = value.size(), .fill = 's'});
  ASSERT_TRUE(read_all(journal()).contains(value));
  for (int second = 0; second < 120; ++second) pass_ms(1000);
  EXPECT_FALSE(read_all(journal()).contains(value));
  h.io.fs.written.clear();
  for (int second = 0; second < 200; ++second) pass_ms(1000);
  EXPECT_EQ(h.io.fs.written.size(), 0U);
}

class JournalLimit : public JournalTest {
  void SetUp() override {}
};

TEST_F(JournalLimit, ItFollowsTheFreeSpace) {
  h.io.fs.reported_space = {.total_bytes = uint64_t{20} << 30, .usable_bytes = uint64_t{30} << 20};
  h.storage->syncs->use_journals({.max_bytes = 8 << 20});
  const auto size_under_load = [&] {
    for (int i = 0; i < 200; ++i) commit({.value_bytes = 20'000});
    return std::filesystem::file_size(journal());
  };
  commit();
  if (journal().empty()) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
  EXPECT_LT(size_under_load(), 1U << 20);
  h.io.fs.reported_space->usable_bytes = uint64_t{15} << 30;
  pass_ms(1100);
  h.io.auto_complete = false;
  EXPECT_EQ(size_under_load(), 8U << 20);
}

}  // namespace
}  // namespace pelton::storage::test
