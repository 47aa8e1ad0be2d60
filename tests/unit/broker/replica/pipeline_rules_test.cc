// Tests the rules of pipelined fetches, on the follower's side and on the leader's.
#include "broker/replica/rules/pipeline_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "broker/data/fetch/fetch_stream.h"
#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::pipeline_rules_test {
namespace {

using namespace enumeration;

// Visits every log with offsets up to 3, in every role, after every earlier grant.
template <class Visit>
void for_each_stream(Visit visit) {
  using L = FollowerLog;
  using S = StreamFacts;
  for (const L& log : Combinations<L>({.end = 3})
                          .vary(&L::written_end, {1, 2, 3})
                          .vary(&L::durable_end, {0, 1, 2, 3})
                          .vary(&L::leader_high_watermark, {-1, 2, 3, 4})
                          .vary(&L::synced_topic)
                          .vary(&L::in_isr)
                          .vary(&L::disk_is_behind)) {
    if (log.durable_end > log.written_end) continue;
    for (const S& facts : Combinations<S>({.log = log, .written_responses = log.written_end})
                              .vary(&S::window, {2, 12})
                              .vary(&S::verified)
                              .vary(&S::sparing)) {
      for (int64_t acknowledged = 0; acknowledged <= log.written_end; ++acknowledged) {
        for (const int64_t limit : {3, 20}) visit(StreamGrant{acknowledged, limit}, facts);
      }
    }
  }
}

TEST(PipelineRules, AnAcknowledgementIsDurableUnlessItCannotCommit) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    const FollowerLog& log = facts.log;
    const StreamGrant grant = next_stream_step(last, facts).grant;
    ASSERT_GE(grant.acknowledged, last.acknowledged);
    ASSERT_GE(grant.response_limit, last.response_limit);
    ASSERT_LE(grant.acknowledged, log.written_end);
    if (grant.acknowledged == last.acknowledged || !log.synced_topic || grant.acknowledged <= log.durable_end) return;
    ASSERT_TRUE(!log.in_isr && grant.acknowledged < log.leader_high_watermark);
  });
}

TEST(PipelineRules, AStreamWaitsForItsDiskOrContinues) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    const StreamStep step = next_stream_step(last, facts);
    if (step.wait != DiskWait::kNone || facts.log.written_end < facts.log.end) return;
    ASSERT_EQ(step.grant.acknowledged, facts.log.end);
    ASSERT_GT(step.grant.response_limit, facts.written_responses);
  });
}

TEST(PipelineRules, AMemberAcknowledgesEachSyncAtOnce) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    if (!facts.log.in_isr || !facts.verified || facts.sparing) return;
    ASSERT_GE(next_stream_step(last, facts).grant.acknowledged, facts.log.durable_end);
  });
}

TEST(PipelineRules, OnlyProgressOfTheDiskRaisesTheLimit) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    const FollowerLog& log = facts.log;
    const StreamGrant grant = next_stream_step(last, facts).grant;
    if (grant.response_limit == last.response_limit) return;
    ASSERT_LE(grant.response_limit, facts.written_responses + (facts.sparing ? 1 : facts.window));
    ASSERT_TRUE(may_run_ahead(log) ? !log.disk_is_behind
                                   : grant.acknowledged > last.acknowledged || grant.acknowledged == log.end);
  });
}

TEST(PipelineRules, AStreamWithoutRoomInTheBudgetAcknowledgesButRequestsNothing) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    StreamFacts refused = facts;
    refused.admitted = false;
    StreamStep expected = next_stream_step(last, facts);
    expected.grant.response_limit = last.response_limit;
    ASSERT_EQ(next_stream_step(last, refused), expected);
  });
}

TEST(PipelineRules, AnUnverifiedCopyReachesTheHighWatermarkOnlyWithItsWholeLog) {
  for_each_stream([](const StreamGrant& last, const StreamFacts& facts) {
    const StreamGrant grant = next_stream_step(last, facts).grant;
    if (facts.verified || may_run_ahead(facts.log) || grant == last) return;
    ASSERT_EQ(grant.acknowledged, facts.log.end);
  });
}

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

TEST(PipelineRules, FetchesStayInsideTheirBounds) {
  using P = PipelineFacts;
  for (const P& facts : Combinations<P>({.max_response_bytes = 1300})
                            .vary(&P::in_flight, {0, 1, 2, 12, 15, 16})
                            .vary(&P::held, {0, 12, 24, 48})
                            .vary(&P::used_bytes, {0, 2600, 3600, 3601, 5000})
                            .vary(&P::window, {1, 2})
                            .vary(&P::partition_limit, {2, 12})
                            .vary(&P::has_news)
                            .vary(&P::refills)) {
    const std::optional<int32_t> bytes = next_pipelined_fetch(facts);
    const bool has_place = facts.in_flight < kMaxFetchesInFlight && facts.held < kMaxHeldResponses;
    ASSERT_TRUE(bytes || !facts.has_news || !has_place) << "an acknowledgement waits";
    if (!bytes) continue;
    ASSERT_TRUE(has_place);
    ASSERT_TRUE(*bytes >= 1 && *bytes <= facts.max_response_bytes);
    ASSERT_TRUE(facts.used_bytes + *bytes <= 3900 || (facts.has_news && *bytes == 1));
    ASSERT_TRUE(facts.has_news || (facts.refills && std::cmp_less(facts.in_flight, facts.window)));
  }
}

TEST(PipelineRules, APartitionWithAHungDiskLeavesRoomForTheOthers) {
  for (int limit = 2; limit <= FetchWindow::kMaxSize; ++limit) {
    PipelineFacts facts{.max_response_bytes = 10 << 20, .partition_limit = limit, .refills = true};
    for (; std::cmp_less(facts.held, limit); ++facts.held) facts.used_bytes += next_pipelined_fetch(facts).value_or(0);
    EXPECT_GE(next_pipelined_fetch(facts).value_or(0), 1 << 20);
  }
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
