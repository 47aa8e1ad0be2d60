#include "client/runtime/runtime.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/net/cluster.h"
#include "tests/unit/client/fake_broker.h"

namespace pelton::client::detail::runtime_test {
namespace {

using namespace std::chrono_literals;

std::unique_ptr<Runtime> make_runtime(bool has_thread) { return *Runtime::create({}, has_thread); }

bool is_readable(const Runtime& runtime, int timeout_ms) {
  pollfd entry{runtime.descriptor(), POLLIN, 0};
  return ::poll(&entry, 1, timeout_ms) == 1;
}

TEST(Runtime, RunsTheTasksOfEachThreadInOrder) {
  constexpr int kThreads = 4;
  constexpr int kTasks = 2000;
  auto runtime = make_runtime(true);
  runtime->start("test");
  std::vector<int> next(kThreads);
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (int& expected : next) {
    threads.emplace_back([&] {
      for (int i = 0; i < kTasks; ++i) runtime->post([&expected, i] { EXPECT_EQ(expected++, i); });
    });
  }
  threads.clear();
  std::promise<bool> may_wait;
  runtime->post([&] { may_wait.set_value(runtime->may_wait()); });
  EXPECT_FALSE(may_wait.get_future().get());
  EXPECT_TRUE(runtime->may_wait());
  runtime->stop();
  EXPECT_EQ(next, std::vector<int>(kThreads, kTasks));
}

TEST(Runtime, NeverSleepsThroughASignal) {
  auto runtime = make_runtime(true);
  int sent = 0;
  std::atomic<int> seen{0};
  Signal signal(*runtime, [&] {
    seen = sent;
    seen.notify_one();
  });
  runtime->start("test");
  for (int i = 1; i <= 2000; ++i) {
    sent = i;
    signal.raise();
    seen.wait(i - 1);
  }
  runtime->stop();
  EXPECT_EQ(seen, 2000);
}

TEST(Runtime, ItsThreadBlocksSignalsAndMayDestroyIt) {
  auto runtime = make_runtime(true);
  auto blocked = std::make_shared<std::promise<bool>>();
  std::future<bool> result = blocked->get_future();
  runtime->start("test", [&runtime, blocked] {
    runtime.reset();
    sigset_t mask;
    pthread_sigmask(SIG_SETMASK, nullptr, &mask);
    blocked->set_value(sigismember(&mask, SIGTERM) == 1);
  });
  runtime->post([&] { runtime->stop(); });
  EXPECT_TRUE(result.get());
}

TEST(Runtime, DestroysTasksThatCannotRun) {
  auto runtime = make_runtime(false);
  auto token = std::make_shared<int>();
  runtime->post([token] { ADD_FAILURE(); });
  runtime->stop();
  runtime->post([token] { ADD_FAILURE(); });
  EXPECT_FALSE(runtime->poll(0ms));
  EXPECT_EQ(token.use_count(), 1);
}

TEST(Runtime, TheDescriptorIsReadableWhenThereIsWork) {
  struct Alarm {
    void fire() { fired = true; }
    bool fired = false;
  } alarm;
  Timer timer = Timer::bind<&Alarm::fire>(&alarm);
  auto runtime = make_runtime(false);
  runtime->start("test");
  EXPECT_FALSE(is_readable(*runtime, 0));
  EXPECT_FALSE(runtime->poll(2ms));
  EXPECT_FALSE(is_readable(*runtime, 0));
  std::jthread([&] {
    runtime->post([&] {
      EXPECT_TRUE(runtime->on_loop_thread());
      EXPECT_FALSE(runtime->poll(1h));
      runtime->loop().timers().start(timer, runtime->loop().now_ns() + 3'000'000);
    });
  }).join();
  while (!alarm.fired) {
    ASSERT_TRUE(is_readable(*runtime, 20'000));
    runtime->poll(0ms);
  }
  EXPECT_FALSE(is_readable(*runtime, 0));
}

TEST(Runtime, StopEndsThePollOfAnotherThread) {
  auto runtime = make_runtime(false);
  runtime->start("test");
  std::promise<void> polling;
  runtime->post([&] { polling.set_value(); });
  std::jthread poller([&] {
    EXPECT_TRUE(runtime->poll(1h));
    EXPECT_FALSE(runtime->poll(1h));
  });
  polling.get_future().wait();
  runtime->stop();
}

class RuntimeBackend : public testing::TestWithParam<const char*>, public ClusterListener {
 protected:
  void on_topic(const TopicMetadata& /*topic*/) override { reported_.set_value(); }
  void on_can_send(int32_t /*broker*/) override {}
  void on_fatal_error(const Error& error) override { ADD_FAILURE() << error.message(); }
  std::promise<void> reported_;
};

TEST_P(RuntimeBackend, LeavesSigpipeAloneAndLetsAnotherThreadCloseConnections) {
  test::FakeBroker broker;
  broker.set_metadata({.brokers = {broker.entry()}, .topics = {{"t", {{{}}}}}});
  auto previous = std::signal(SIGPIPE, SIG_DFL);
  ClientConfig config;
  config.io_backend = GetParam();
  config.bootstrap_servers = {{"127.0.0.1", broker.port()}};
  auto runtime = Runtime::create(config, true);
  ASSERT_TRUE(runtime) << runtime.error().message();
  std::optional<Cluster> cluster(std::in_place, (*runtime)->loop(), config, *this);
  (*runtime)->start("test");
  (*runtime)->post([&] { cluster->watch("t"); });
  EXPECT_EQ(reported_.get_future().wait_for(20s), std::future_status::ready);
  (*runtime)->stop();
  cluster.reset();
  EXPECT_EQ(std::signal(SIGPIPE, previous), SIG_DFL);
}

INSTANTIATE_TEST_SUITE_P(All, RuntimeBackend, testing::Values("epoll", "io_uring"));

}  // namespace
}  // namespace pelton::client::detail::runtime_test
