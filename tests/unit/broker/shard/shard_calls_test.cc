#include "broker/core/shard/shard_calls.h"

#include <gtest/gtest.h>

#include <array>
#include <numeric>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "reactor/core/mailbox.h"
#include "tests/support/test_io.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::shard_calls_test {
namespace {

struct NoDiskFailures final : DiskFailureListener {
  bool report(BrokerShard&, storage::LogDir&, SysError) override { return false; }
  void report_unreadable(BrokerShard&, FileFd) override {}
  void probe(BrokerShard&, storage::LogDir&) override {}
  void report_full(BrokerShard&, const storage::LogDir&, bool) override {}
  void metadata_log_failed() override {}
};

class ShardCallsTest : public ::testing::Test {
 protected:
  static constexpr ShardId kShards = 3;

  ShardCallsTest() {
    for (ShardId id = 0; id < kShards; ++id) {
      shards.push_back(std::make_unique<Shard>(id, ios[id], mailboxes));
      brokers.push_back(std::make_unique<BrokerShard>(*shards[id], config, *directories, failures, brokers));
    }
  }

  ShardCalls& calls(ShardId id) { return brokers[id]->calls; }
  void iterate(ShardId id) { shards[id]->loop().run_turn(false); }
  void settle() {
    for (int i = 0; i < 20 * kShards; ++i) iterate(static_cast<ShardId>(i % kShards));
  }

  // Leaves calls from shard 0 to shard 1 in every state. Each of them holds a copy of `capture`.
  void start_unfinished_calls() {
    auto done = [held = capture] { ADD_FAILURE() << "An unfinished call has completed."; };
    calls(0).call<>(1, [this](BrokerShard&, CallReply<> reply) { late_reply = reply; }, done);
    calls(0).visit(1, [](BrokerShard&) { return false; }, done);
    calls(0).post(1, [](BrokerShard&) {}, done);
    iterate(1);
    for (int i = 0; i < 10; ++i) calls(0).post(1, [](BrokerShard&) {}, done);
  }

  pelton::test::TempDir temp;
  std::array<pelton::test::TestIo, kShards> ios;
  BrokerConfig config;
  std::unique_ptr<storage::LogDirs> directories = storage::LogDirs::open(ios[0], {.paths = {temp / "data"}}).value();
  NoDiskFailures failures;
  Mailboxes mailboxes{kShards, 4};  // The rings are small, so that they overflow.
  std::vector<std::unique_ptr<Shard>> shards;
  std::vector<std::unique_ptr<BrokerShard>> brokers;
  std::shared_ptr<int> capture = std::make_shared<int>();
  std::optional<CallReply<>> late_reply;
  std::string events;
};

TEST_F(ShardCallsTest, NothingRunsInsideACallToTheSameShard) {
  calls(0).post(0, [&](BrokerShard&) { events += "work "; }, [&, held = capture] { events += "done"; });
  EXPECT_EQ(events, "");
  settle();
  EXPECT_EQ(events, "work done");
  EXPECT_EQ(capture.use_count(), 1);
}

TEST_F(ShardCallsTest, CallsKeepTheirOrderWithMessages) {
  struct Plain {
    void arrive(Shard&) { events += '-'; }
    std::string& events;
  } plain{events};
  Message message = Message::bind<&Plain::arrive>(&plain);
  std::string replies;
  for (char name : std::string("abcdefgh")) {
    calls(0).post(1, [&, name](BrokerShard&) { events += name; }, [&, name] { replies += name; });
    if (name == 'f') shards[0]->send(1, message);
  }
  settle();
  EXPECT_EQ(events, "abcdef-gh");
  EXPECT_EQ(replies, "abcdefgh");
}

TEST_F(ShardCallsTest, ALateReplyCompletesOnTheCallersShard) {
  calls(0).call<>(1, [&](BrokerShard&, CallReply<> reply) { late_reply = reply; }, [&] { events += "done"; });
  settle();
  calls(2).post(1, [&](BrokerShard&) { late_reply.value()(); });
  iterate(1);
  EXPECT_EQ(events, "");
  iterate(0);
  EXPECT_EQ(events, "done");
}

TEST_F(ShardCallsTest, WorkKeepsItsCapturesAfterItHasReplied) {
  auto work = [&](BrokerShard&, CallReply<> reply) {
    reply();
    iterate(0);
    events += "work ";
  };
  calls(0).call<>(1, work, [&] { events += "done"; });
  settle();
  EXPECT_EQ(events, "work done");
}

TEST_F(ShardCallsTest, ACallerThatHasEndedGetsNoResult) {
  auto destroyed = std::make_unique<Lifetime>();
  Lifetime ended;
  const Lifetime alive;
  auto work = [&](BrokerShard&) { events += "work "; };
  calls(0).post(1, work, destroyed->guard([&] { events += "destroyed"; }));
  calls(0).post(1, work, ended.guard([&] { events += "ended"; }));
  calls(0).post(1, work, alive.guard([&] { events += "alive"; }));
  destroyed.reset();
  ended.end();
  settle();
  EXPECT_EQ(events, "work work work alive");
}

TEST_F(ShardCallsTest, ResultsOfAllShardsAreInShardOrder) {
  std::vector<int> results;
  calls(1).call_all<int>([](BrokerShard& there, CallReply<int> reply) { reply(10 + there.shard.id()); },
                         [&](std::vector<int> all) { results = std::move(all); });
  iterate(2);
  iterate(1);
  iterate(1);
  EXPECT_TRUE(results.empty());
  settle();
  EXPECT_EQ(results, (std::vector{10, 11, 12}));
}

TEST_F(ShardCallsTest, AVisitTakesOneDeferredStepPerIteration) {
  auto step = [&](BrokerShard& there) {
    events += std::to_string(there.shard.id());
    return events.size() % 3 == 0;
  };
  calls(1).visit_each(step, [&] { events += " done"; });
  iterate(0);
  EXPECT_EQ(events, "00") << "the first step runs as a message, and the second as deferred work";
  iterate(0);
  EXPECT_EQ(events, "000");
  settle();
  EXPECT_EQ(events, "000111222 done");
}

TEST_F(ShardCallsTest, TheCallersShardIsDestroyedFirst) {
  start_unfinished_calls();
  brokers[0].reset();
  EXPECT_EQ(capture.use_count(), 1);
  calls(1).close();
  const uint64_t sent = shards[1]->messages_sent();
  late_reply.value()();
  calls(1).post(0, [held = capture](BrokerShard&) {});
  EXPECT_EQ(shards[1]->messages_sent(), sent);
  EXPECT_EQ(capture.use_count(), 1);
}

TEST_F(ShardCallsTest, TheTargetShardIsDestroyedFirst) {
  start_unfinished_calls();
  calls(1).close();
  late_reply.value()();
  brokers[1].reset();
  EXPECT_EQ(capture.use_count(), 14);
  brokers[0].reset();
  EXPECT_EQ(capture.use_count(), 1);
}

TEST_F(ShardCallsTest, ResultsCrossThreads) {
  std::vector<int> expected(500);
  std::iota(expected.begin(), expected.end(), 0);
  std::vector<int> results;
  for (int number : expected) {
    auto work = [number](BrokerShard&, auto reply) { reply(std::make_unique<int>(number)); };
    calls(0).call<std::unique_ptr<int>>(1, work, [&](std::unique_ptr<int> result) {
      results.push_back(*result);
      if (results.size() < expected.size()) return;
      calls(0).post(1, [](BrokerShard& there) { there.shard.loop().stop(); }, [&] { shards[0]->loop().stop(); });
    });
  }
  std::unique_ptr<ShardThreads> threads;
  ASSERT_TRUE(ShardThreads::start({shards[0].get(), shards[1].get()}, false, threads));
  threads->join();
  EXPECT_EQ(results, expected);
}

}  // namespace
}  // namespace pelton::broker::shard_calls_test
