// Tests the rules of pipelined fetches, on the follower's side and on the leader's.
#include "broker/replica/rules/pipeline_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <utility>

#include "broker/data/fetch/fetch_position.h"
#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::pipeline_rules_test {
namespace {

using namespace enumeration;

TEST(PipelineRules, AStreamContinuesOnlyAtTheEndOfTheLog) {
  using R = StreamRow;
  int continuing = 0;
  for (const R& row : Combinations<R>({.log_end = 5})
                          .vary(&R::next_offset, {-1, 4, 5, 6})
                          .vary(&R::same_epoch)
                          .vary(&R::ends_in_gap)) {
    continuing += continues_stream(row) ? 1 : 0;
  }
  EXPECT_EQ(continuing, 1);
  EXPECT_TRUE(continues_stream({.next_offset = 5, .log_end = 5}));
}

template <class Visit>
void for_each_pipeline(Visit visit) {
  using P = PipelineFacts;
  for (const P& facts : Combinations<P>({.max_response_bytes = 1300})
                            .vary(&P::pipelined)
                            .vary(&P::in_flight, {0, 1, 2, 15, 16})
                            .vary(&P::held, {0, 47, 48})
                            .vary(&P::used_bytes, {0, 100, 2600, 3600, 3601, 5000})
                            .vary(&P::own_bytes, {0, 390, INT64_MAX})
                            .vary(&P::pool_bytes, {-5, 0, 200, 9000})
                            .vary(&P::last_response_bytes, {0, 1300})
                            .vary(&P::window, {1, 2})
                            .vary(&P::partition_limit, {2, 12})
                            .vary(&P::has_news)
                            .vary(&P::refills)) {
    visit(facts, next_fetch(facts));
  }
}

TEST(PipelineRules, FetchesStayInsideTheirBounds) {
  for_each_pipeline([](const PipelineFacts& facts, const std::optional<FetchSize>& size) {
    if (!size) return;
    const bool is_urgent = facts.pipelined && facts.has_news;
    ASSERT_TRUE(facts.in_flight < (facts.pipelined ? kMaxFetchesInFlight : 1) && facts.held < kMaxHeldResponses);
    ASSERT_TRUE(is_urgent || (facts.refills && std::cmp_less(facts.in_flight, facts.window)));
    ASSERT_TRUE(size->max_bytes >= 1 && size->max_bytes <= facts.max_response_bytes);
    if (size->max_bytes == 1 && (is_urgent || facts.used_bytes == 0)) return;
    ASSERT_LE(facts.used_bytes + size->max_bytes, std::min<int64_t>(3900, size->borrowed ? 3900 : facts.own_bytes));
    ASSERT_TRUE(!size->borrowed || size->max_bytes <= facts.pool_bytes);
  });
}

TEST(PipelineRules, EveryFetcherMakesProgressWithoutMemory) {
  for_each_pipeline([](const PipelineFacts& facts, const std::optional<FetchSize>& size) {
    if (facts.in_flight >= kMaxFetchesInFlight || facts.held >= kMaxHeldResponses) return;
    ASSERT_TRUE(size || !facts.pipelined || !facts.has_news) << "an acknowledgement waits";
    ASSERT_TRUE(size || facts.in_flight > 0 || facts.used_bytes > 0 || !facts.refills);
  });
}

TEST(PipelineRules, AMoveNeverWaitsForMemory) {
  for_each_pipeline([](PipelineFacts facts, const std::optional<FetchSize>& size) {
    facts.drops = true;
    ASSERT_EQ(next_fetch(facts).has_value(), size || (facts.in_flight == 0 && facts.refills));
  });
}

TEST(PipelineRules, AFetcherKeepsItsOwnShareAndBorrowsOnlyForLargeResponses) {
  for_each_pipeline([](const PipelineFacts& facts, const std::optional<FetchSize>& size) {
    if (!size || facts.used_bytes > 0 || facts.own_bytes == 0) return;
    const int64_t shares = facts.pipelined ? facts.partition_limit + 1 : 3;
    ASSERT_GE(size->max_bytes, std::min<int64_t>(facts.own_bytes, 3900) / shares);
    ASSERT_TRUE(!size->borrowed || (facts.last_response_bytes > 0 && facts.own_bytes < 3900));
  });
}

TEST(PipelineRules, APartitionWithAHungDiskLeavesRoomForTheOthers) {
  for (int limit = 2; limit <= FetchWindow::kMaxSize; ++limit) {
    PipelineFacts facts{.max_response_bytes = 10 << 20, .partition_limit = limit, .refills = true};
    for (; std::cmp_less(facts.held, limit); ++facts.held) facts.used_bytes += next_fetch(facts).value().max_bytes;
    EXPECT_GE(next_fetch(facts).value().max_bytes, 1 << 20);
  }
}

TEST(PipelineRules, ACopyPipelinesOnlyIfOneResponseLeavesTheLinkIdle) {
  const auto after = [](uint64_t round_trip_ms, std::initializer_list<uint64_t> responses_ms) {
    FetchWindow window = FetchWindow::for_copies(round_trip_ms * 1'000'000);
    for (const uint64_t took_ms : responses_ms) window.on_sole_response(took_ms * 1'000'000);
    return window.may_pipeline() ? window.partition_limit() : 0;
  };
  EXPECT_EQ(after(2, {102, 102, 102, 102}), 0);
  EXPECT_EQ(after(2, {3, 3, 102, 102}), 0) << "the link has allowed a burst";
  EXPECT_EQ(after(0, {1, 1, 1}), 2);
  EXPECT_EQ(after(50, {150, 150, 150}), 2);
  EXPECT_EQ(after(25, {150, 27, 27}), 12);
}

TEST(PipelineRules, TheWindowFollowsTheLoadAndTheDistance) {
  using enum FetchWindow::Use;
  for (const auto& [round_trip_ns, size] : {std::pair{100'000, 1}, {1'000'000, 4}, {20'000'000, 12}}) {
    FetchWindow window;
    window.on_response(kInTime, round_trip_ns);
    EXPECT_EQ(window.size(), 1);
    for (int i = 0; i < 20; ++i) window.on_response(kLate, uint64_t{10} * round_trip_ns);
    EXPECT_EQ(window.size(), size);
    for (int i = 0; i < size; ++i) window.on_response(kUnused, round_trip_ns);
    EXPECT_EQ(window.size(), 1);
  }
}

TEST(PipelineRules, ALeaderStopsAtTheLimitAndIgnoresOlderAcknowledgements) {
  EXPECT_FALSE(FetchStream().paused());
  FetchStream stream = FetchStream::probe(10);
  stream.on_sent(/*knows_end=*/true);
  EXPECT_TRUE(stream.paused());
  EXPECT_EQ(stream.acknowledged(), 10);
  EXPECT_TRUE(stream.acknowledge(12, 3));
  EXPECT_FALSE(stream.acknowledge(11, 3) || stream.acknowledge(12, 2));
  stream.on_sent(/*knows_end=*/true);
  EXPECT_FALSE(stream.paused());
  stream.on_sent(/*knows_end=*/false);
  EXPECT_TRUE(stream.acknowledge(14, 100));
  EXPECT_TRUE(stream.paused());
}

}  // namespace
}  // namespace pelton::broker::pipeline_rules_test
