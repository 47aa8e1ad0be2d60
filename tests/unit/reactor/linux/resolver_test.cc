#include "reactor/linux/resolver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <csignal>
#include <deque>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "tests/unit/reactor/tls/dial_fixture.h"

namespace pelton::resolver_test {
namespace {

using test::run_until;
using testing::ElementsAre;
using Addresses = Result<std::vector<std::string>, std::string>;

struct Query {
  explicit Query(std::string host) { op.host = std::move(host); }
  test::Results results;
  ResolveOp op{results.completion()};
};

// Its lookups block until the test opens the gate.
struct SlowNames {
  Resolver::LookUp look_up() {
    return [calls = calls, opened = opened](const std::string&) -> Addresses {
      ++*calls;
      opened.wait();
      return std::vector<std::string>{"127.0.0.7"};
    };
  }
  std::shared_ptr<std::atomic<size_t>> calls = std::make_shared<std::atomic<size_t>>(0);
  std::promise<void> gate;
  std::shared_future<void> opened = gate.get_future().share();
};

class ResolverTest : public testing::TestWithParam<test::Backend> {};
INSTANTIATE_TEST_SUITE_P(Backends, ResolverTest, testing::ValuesIn(test::kBackends), test::name_of);

// The loop has no timer, so it sleeps until the backend itself notices the result. /etc/hosts knows localhost.
TEST_P(ResolverTest, TheBackendWakesUpForAResult) {
  auto io = GetParam().make();
  Loop loop(*io);
  for (const char* host : {"localhost", "127.0.0.1"}) {
    Query query(host);
    io->resolve(query.op);
    EXPECT_TRUE(query.results.empty());
    while (query.results.empty()) loop.run_turn(true);
    EXPECT_THAT(query.results.list, ElementsAre(0));
    EXPECT_THAT(query.op.addresses, testing::Contains("127.0.0.1"));
  }
}

TEST_P(ResolverTest, NumericAndInvalidHostsNeedNoLookup) {
  SlowNames names;
  test::NamingIo io(GetParam().make(), names.look_up());
  Loop loop(io);
  Query v6("::1");
  Query empty("");
  Query cut(std::string("127.0.0.1\0x", 11));
  for (Query* query : {&v6, &empty, &cut}) io.resolve(query->op);
  io.cancel_resolve(v6.op);  // It has ended already.
  run_until(loop, [&] { return !cut.results.empty(); });
  EXPECT_THAT(v6.results.list, ElementsAre(0));
  EXPECT_THAT(v6.op.addresses, ElementsAre("::1"));
  EXPECT_THAT(empty.results.list, ElementsAre(-ENOENT));
  EXPECT_THAT(cut.results.list, ElementsAre(-ENOENT));
  EXPECT_EQ(*names.calls, 0U);
}

TEST_P(ResolverTest, ThreadsAreBoundedAndQueuedLookupsCanBeCancelled) {
  SlowNames names;
  test::NamingIo io(GetParam().make(), names.look_up());
  Loop loop(io);
  std::deque<Query> queries;
  for (int i = 0; i < 20; ++i) io.resolve(queries.emplace_back("host" + std::to_string(i)).op);
  run_until(loop, [&] { return *names.calls >= Resolver::kMaxThreads; });
  io.cancel_resolve(queries.back().op);
  run_until(loop, [&] { return !queries.back().results.empty(); });
  EXPECT_THAT(queries.back().results.list, ElementsAre(-ECANCELED));
  EXPECT_EQ(*names.calls, Resolver::kMaxThreads);
  queries.pop_back();
  names.gate.set_value();
  for (Query& query : queries) {
    run_until(loop, [&] { return !query.results.empty(); });
    EXPECT_THAT(query.op.addresses, ElementsAre("127.0.0.7"));
  }
  EXPECT_EQ(*names.calls, 19U);
}

TEST_P(ResolverTest, RetriesOfAHangingNameShareOneLookup) {
  SlowNames names;
  test::NamingIo io(GetParam().make(), names.look_up());
  Loop loop(io);
  Query query("slow");
  for (int i = 0; i < 10; ++i) {
    io.resolve(query.op);
    run_until(loop, [&] { return *names.calls > 0; });
    io.cancel_resolve(query.op);
    io.cancel_resolve(query.op);
    run_until(loop, [&] { return !query.op.done.pending(); });
  }
  EXPECT_EQ(query.results.list, std::vector<int32_t>(10, -ECANCELED));
  io.resolve(query.op);
  names.gate.set_value();
  run_until(loop, [&] { return !query.op.done.pending(); });
  EXPECT_EQ(query.results.last(), 0);
  EXPECT_EQ(*names.calls, 1U);
}

TEST_P(ResolverTest, ALookupMayOutliveTheIo) {
  SlowNames names;
  {
    test::NamingIo io(GetParam().make(), names.look_up());
    Loop loop(io);
    Query query("slow");
    io.resolve(query.op);
    run_until(loop, [&] { return *names.calls > 0; });
    io.cancel_resolve(query.op);
    run_until(loop, [&] { return !query.results.empty(); });
  }
  EXPECT_EQ(names.calls.use_count(), 2);
  names.gate.set_value();
  auto io = GetParam().make();
  Loop loop(*io);
  run_until(loop, [&] { return names.calls.use_count() == 1; });
}

bool blocks(int signal) {
  sigset_t mask;
  pthread_sigmask(SIG_SETMASK, nullptr, &mask);
  return sigismember(&mask, signal) == 1;
}

TEST_P(ResolverTest, OnlyTheLookupThreadBlocksSignals) {
  test::NamingIo io(GetParam().make(), [](const std::string&) -> Addresses {
    return std::unexpected(blocks(SIGTERM) && blocks(SIGUSR1) ? "blocked" : "not blocked");
  });
  Loop loop(io);
  Query query("name");
  io.resolve(query.op);
  EXPECT_FALSE(blocks(SIGUSR1));
  run_until(loop, [&] { return !query.results.empty(); });
  EXPECT_THAT(query.results.list, ElementsAre(-ENOENT));
  EXPECT_EQ(query.op.failure, "blocked");
}

}  // namespace
}  // namespace pelton::resolver_test
