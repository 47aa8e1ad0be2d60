// What a broker may conclude from the absence of a fencing.
#include "broker/network/peer/controller_contact.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::broker::controller_contact_test {
namespace {

// The times are in arbitrary units. A session has 8, so a dead broker is fenced after 10.
class ControllerContactTest : public ::testing::Test {
 protected:
  void SetUp() override {
    contact_.on_fetched(1, 100);
    contact_.on_session_timeout(1, 8, true);
  }
  uint64_t horizon_at(uint64_t time) {
    contact_.on_heartbeat_accepted(time, time + 1);
    contact_.on_applied(time + 1);
    return contact_.horizon().dead_since_ns;
  }

  ControllerContact contact_;
};

TEST_F(ControllerContactTest, KnowsNothingForMoreThanOneSession) {
  EXPECT_EQ(horizon_at(109), 0U);
  EXPECT_EQ(horizon_at(110), 100U);
  EXPECT_EQ(horizon_at(150), 140U);
  EXPECT_TRUE(contact_.horizon().exact);
}

TEST_F(ControllerContactTest, NeedsAFetchThatFollowsAnAcceptedHeartbeat) {
  contact_.on_applied(130);
  contact_.on_heartbeat_accepted(140, 145);
  contact_.on_applied(144);
  EXPECT_EQ(contact_.horizon().dead_since_ns, 0U);
  contact_.on_heartbeat_accepted(146, 147);
  contact_.on_applied(145);
  EXPECT_EQ(contact_.horizon().dead_since_ns, 130U);
}

TEST_F(ControllerContactTest, AFailedFetchStartsAnotherPeriod) {
  const uint32_t first = contact_.period();
  ASSERT_EQ(horizon_at(150), 140U);
  contact_.on_fetch_failed();
  EXPECT_EQ(contact_.period(), 0U);
  EXPECT_EQ(horizon_at(160), 0U);
  contact_.on_fetched(1, 170);
  EXPECT_GT(contact_.period(), first);
  EXPECT_EQ(horizon_at(179), 0U);
  EXPECT_EQ(horizon_at(180), 170U);
}

TEST_F(ControllerContactTest, EachControllerHasItsOwnSession) {
  const uint32_t first = contact_.period();
  ASSERT_EQ(horizon_at(150), 140U);
  contact_.on_fetched(2, 160);
  EXPECT_GT(contact_.period(), first);
  EXPECT_EQ(horizon_at(300), 0U);
  contact_.on_session_timeout(2, 80, false);
  EXPECT_EQ(horizon_at(310), 210U);
  EXPECT_FALSE(contact_.horizon().exact);
}

}  // namespace
}  // namespace pelton::broker::controller_contact_test
