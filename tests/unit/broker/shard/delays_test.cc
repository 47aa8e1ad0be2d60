// The names and rates with which the broker explains a delay.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <type_traits>

#include "broker/core/common/waits.h"
#include "broker/core/shard/delay_history.h"
#include "broker/core/shard/stall_log.h"
#include "broker/core/shard/stall_reporter.h"
#include "broker/network/net/client_details.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

TEST(Delays, NamesEveryCauseOfAStall) {
  const auto cause = [](uint64_t cpu, uint64_t no_core, uint64_t asleep, bool waiting) {
    return cause_of_stall(
        {.duration_ns = 100, .cpu_ns = cpu, .no_core_ns = no_core, .asleep_ns = asleep, .while_waiting = waiting});
  };
  EXPECT_EQ(cause(40, 30, 30, false), "computing");
  EXPECT_EQ(cause(30, 40, 30, false), "no_core");
  EXPECT_EQ(cause(0, 60, 40, true), "no_core");
  EXPECT_EQ(cause(30, 30, 40, false), "asleep_in_kernel");
  EXPECT_EQ(cause(0, 40, 60, true), "paused");
  EXPECT_EQ(cause_of_stall({.duration_ns = 100, .cpu_ns = 49}), "off_cpu");
  EXPECT_EQ(cause_of_stall({.duration_ns = 100, .cpu_ns = 50}), "computing");
  EXPECT_EQ(cause_of_stall({.duration_ns = 100, .no_core_ns = 0, .asleep_ns = 100, .frozen_ns = 60}), "paused");
  EXPECT_EQ(cause_of_stall({.duration_ns = 100, .no_core_ns = 100, .asleep_ns = 0, .frozen_ns = 60}), "no_core");
}

TEST(Delays, NamesTheCounterThatExplainsAFreeze) {
  EXPECT_EQ(cause_of_freezes(100, {.steal_ns = 180, .throttled_ns = 10}), "steal_time");
  EXPECT_EQ(cause_of_freezes(100, {.steal_ns = 10, .throttled_ns = 60}), "cgroup_throttling");
  EXPECT_EQ(cause_of_freezes(100, {.steal_ns = 10}), "unknown");
}

TEST(Delays, NamesEveryWait) {
  using enum WaitCause;
  const auto name = [](WaitCause cause) { return kWaitNames[wait_name_index(cause, false)]; };
  EXPECT_EQ(name(kOther), "other");
  EXPECT_EQ(name(kIntended), "other");
  EXPECT_EQ(name(kShard), "event_loop");
  EXPECT_EQ(kWaitNames[wait_name_index(kShard, true)], "shard");
  EXPECT_EQ(name(kDisk), "disk");
  EXPECT_EQ(name(kFollower), "follower");
  EXPECT_EQ(name(kQuota), "quota");
  EXPECT_EQ(name(kMemory), "memory");
  EXPECT_EQ(name(kObjectStore), "object_store");
  EXPECT_EQ(name(kWorker), "worker");
  EXPECT_EQ(name(kCoordinator), "coordinator");
  EXPECT_EQ(name(kController), "controller");
  EXPECT_EQ(name(kEarlierRequest), "earlier_request");
  EXPECT_EQ(name(kClient), "client");
}

TEST(Delays, AConnectionsRateForgetsItsPast) {
  ClientDetails details(0);
  const auto send = [&](int first_s, int end_s, uint64_t per_second) {
    for (int second = first_s; second < end_s; ++second)
      details.traffic(ns_of_ms(second * 1000)).requests += per_second;
    return details.rate(&ClientTraffic::requests, ns_of_ms(end_s * 1000));
  };
  EXPECT_EQ(send(0, 100, 1000), 1000U);
  EXPECT_EQ(send(100, 112, 10), 10U);
  EXPECT_EQ(details.rate(&ClientTraffic::requests, ns_of_ms(125'000)), 0U);
  EXPECT_EQ(send(500, 505, 70), 70U);
}

template <class Event>
class DelayHistoryTest : public ::testing::Test {
 protected:
  void add(uint64_t second, uint64_t duration_ns) {
    Event event;
    if constexpr (std::is_same_v<Event, SlowRequest>) {
      event.counted_ns = duration_ns;
    } else {
      event.stall.duration_ns = duration_ns;
    }
    history_.add(event, second * 1'000'000'000, 0);
  }
  void add_each_second(uint64_t from, uint64_t to, uint64_t duration_ns) {
    for (uint64_t second = from; second < to; ++second) add(second, duration_ns);
  }
  size_t kept(uint64_t duration_ns) const {
    return std::ranges::count(history_.entries(), duration_ns, [](const auto& each) { return delay_ns(each.event); });
  }

  RecentEvents<Event> history_;
};

using DelayKinds = ::testing::Types<SlowRequest, StalledIteration>;
TYPED_TEST_SUITE(DelayHistoryTest, DelayKinds);

TYPED_TEST(DelayHistoryTest, ALongDelayOutlastsShortOnesForAnHour) {
  this->add(599, 1000);
  this->add_each_second(600, 4200, 10);
  EXPECT_EQ(this->kept(1000), 1U);
  this->add(4200, 10);
  EXPECT_EQ(this->kept(1000), 0U);
}

TYPED_TEST(DelayHistoryTest, AnEarlierBurstDoesNotDisplaceALaterDelay) {
  this->add_each_second(0, 600, 5000);
  this->add(600, 1000);
  this->add_each_second(601, 1000, 10);
  EXPECT_EQ(this->kept(5000), 5U);
  EXPECT_EQ(this->kept(1000), 1U);
}

TYPED_TEST(DelayHistoryTest, KeepsTheNewestWithinItsBoundAndCountsTheRest) {
  this->add_each_second(0, 11'950, 1000);
  this->add_each_second(11'950, 12'000, 10);
  EXPECT_EQ(this->kept(10), 50U);
  EXPECT_EQ(this->kept(1000), 35U);
  EXPECT_EQ(this->history_.omitted(), 12'000U - 85);
  EXPECT_TRUE(std::ranges::is_sorted(this->history_.entries(), {}, [](const auto& each) { return each.monotonic_us; }));
}

}  // namespace
}  // namespace pelton::broker
