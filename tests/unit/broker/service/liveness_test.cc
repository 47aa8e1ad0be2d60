#include "broker/monitoring/metrics/liveness.h"

#include <gtest/gtest.h>

#include "reactor/core/mailbox.h"
#include "tests/support/test_io.h"

namespace pelton::broker::liveness_test {
namespace {

TEST(LivenessTest, AShardThatDoesNotTurnIsNamed) {
  pelton::test::TestIo io0, io1;
  Mailboxes mailboxes(2);
  Shard zero(0, io0, mailboxes), one(1, io1, mailboxes);
  Liveness liveness({&zero, &one});
  EXPECT_EQ(liveness.silent(), std::nullopt);

  liveness.begin_round();
  EXPECT_EQ(liveness.silent(), 0);
  zero.loop().run_turn(true);
  EXPECT_EQ(liveness.silent(), 1);
  // The next round does not ask the silent one twice.
  liveness.begin_round();
  zero.loop().run_turn(true);
  EXPECT_EQ(liveness.silent(), 1);
  one.loop().run_turn(true);
  EXPECT_EQ(liveness.silent(), std::nullopt);
}

TEST(LivenessTest, OnlyConsecutiveMissedRoundsOfOneShardAddUp) {
  pelton::test::TestIo io0, io1;
  Mailboxes mailboxes(2);
  Shard zero(0, io0, mailboxes), one(1, io1, mailboxes);
  Liveness liveness({&zero, &one});
  const auto round = [&](Shard& running) {
    liveness.begin_round();
    running.loop().run_turn(true);
    return liveness.end_round();
  };
  using Missed = std::pair<ShardId, int64_t>;
  EXPECT_EQ(round(zero), Missed(1, 1));
  EXPECT_EQ(round(zero), Missed(1, 2));
  EXPECT_EQ(round(one), Missed(0, 1));
  EXPECT_EQ(round(zero), Missed(1, 1));
  one.loop().run_turn(true);
  EXPECT_EQ(liveness.end_round().second, 0);
}

}  // namespace
}  // namespace pelton::broker::liveness_test
