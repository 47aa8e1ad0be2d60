#include "broker/replica/partition/commit_probe.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/replica/partition/isr_state.h"
#include "reactor/base/duration.h"

namespace pelton::broker::commit_probe_test {
namespace {

using Blame = std::pair<WaitCause, int32_t>;
constexpr Blame kDisk{WaitCause::kDisk, -1};
constexpr Blame kNothing{WaitCause::kOther, -1};
constexpr Blame follower(int32_t id) { return {WaitCause::kFollower, id}; }

// Broker 1 leads, and broker 4 has been out of sync for long. The probe waits for offset 20 from the time 0 on.
class CommitProbeTest : public ::testing::Test {
 protected:
  CommitProbeTest() {
    publish({1, 2, 3});
    isr_.start(10, 10, 0);
    fetch(2, 10, 0);
    fetch(3, 10, 0);
    isr_.on_written(30, 0);
    probe_.start(20, &isr_, 0);
  }
  void publish(const std::vector<int32_t>& members) {
    info_.isr = members;
    ++info_.partition_epoch;
    isr_.apply(info_, 1, 0);
  }
  void fetch(int32_t id, int64_t offset, int ms) {
    isr_.on_fetch({id, 100 + id, offset, 0}, {.brokers = BrokersById(), .now_ns = ns_of_ms(ms)});
  }
  [[nodiscard]] Blame blame(int since_ms, int now_ms) const {
    const Wait wait = probe_.delay_since(ns_of_ms(since_ms), &isr_, ns_of_ms(now_ms)).value_or(Wait{});
    return {wait.cause, wait.id};
  }

  PartitionInfo info_{.leader = 1, .replicas = {1, 2, 3, 4}};
  IsrState isr_{1};
  CommitProbe probe_;
};

TEST_F(CommitProbeTest, NamesTheFollowerWhileItLagsAndAfterItHasCaughtUp) {
  probe_.on_stored(ns_of_ms(1));
  fetch(2, 20, 2);
  EXPECT_EQ(blame(0, 700), follower(3));
  fetch(3, 20, 900);
  probe_.on_committed(&isr_, ns_of_ms(900));
  EXPECT_EQ(blame(0, 900), follower(3));
}

TEST_F(CommitProbeTest, NamesTheFollowerThatHasLeftTheIsr) {
  probe_.on_stored(ns_of_ms(1));
  fetch(3, 20, 900);
  publish({1, 3});
  probe_.on_committed(&isr_, ns_of_ms(900));
  EXPECT_EQ(blame(0, 900), follower(2));
}

TEST_F(CommitProbeTest, BlamesTheDiskAlthoughAFollowerIsLast) {
  EXPECT_EQ(blame(0, 700), kDisk);
  probe_.on_stored(ns_of_ms(900));
  fetch(2, 20, 901);
  fetch(3, 20, 902);
  probe_.on_committed(&isr_, ns_of_ms(902));
  EXPECT_EQ(blame(0, 902), kDisk);

  // A later request needs a further round, in which the followers take longest.
  probe_.start(30, &isr_, ns_of_ms(902));
  probe_.on_stored(ns_of_ms(902));
  probe_.on_committed(&isr_, ns_of_ms(905));
  EXPECT_EQ(blame(100, 905), kDisk);
}

TEST_F(CommitProbeTest, AnEarlierDelayDoesNotExplainALaterWait) {
  probe_.on_committed(&isr_, ns_of_ms(900));
  EXPECT_EQ(blame(1000, 2000), kNothing);
}

}  // namespace
}  // namespace pelton::broker::commit_probe_test
