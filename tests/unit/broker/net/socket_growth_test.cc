#include "broker/network/net/socket_growth.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>
#include <utility>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/resources.h"
#include "tests/support/test_io.h"

namespace pelton::broker::socket_growth_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kDistantNs = 21'000'000;
constexpr int kSmallBytes = 64 * 1024;
constexpr Traffic kProducer{.duration_ns = kSecondNs, .received_bytes = 2'500'000};
constexpr Traffic kConsumer{.duration_ns = kSecondNs, .sent_bytes = 2'500'000};
constexpr Traffic kTrickle{.duration_ns = kSecondNs, .received_bytes = 100'000};

class SocketGrowth : public testing::Test {
 protected:
  struct ManualIo final : pelton::test::TestIo {
    uint64_t now_ns() override { return time_ns; }
    uint64_t time_ns = kSecondNs;
  };

  SocketGrowth() { io_.set_buffer_sizes(socket_, kSmallBytes, kSmallBytes); }
  ~SocketGrowth() override { ::close(socket_); }

  SocketBudget budget_for(uint64_t mebibytes) {
    warnings_ = fit_to_limits(config_, {.machine_memory = uint64_t{1} << 36, .cgroup_memory = mebibytes << 20});
    return SocketBudget(config_);
  }
  int option(int name) const {
    int value = 0;
    socklen_t size = sizeof value;
    EXPECT_EQ(::getsockopt(socket_, SOL_SOCKET, name, &value, &size), 0);
    return value;
  }
  void pass(uint64_t seconds) {
    io_.time_ns += seconds * kSecondNs;
    loop_.run_turn(false);
  }

  ManualIo io_;
  Loop loop_{io_};
  BrokerConfig config_;
  std::vector<std::string> warnings_;
  SocketFd socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

TEST_F(SocketGrowth, ABufferIsLargeWhileItsClientIsBusy) {
  SocketBudget budget = budget_for(512);
  EXPECT_TRUE(warnings_.empty());
  for (const auto& [name, traffic] : {std::pair{SO_RCVBUF, kProducer}, std::pair{SO_SNDBUF, kConsumer}}) {
    const auto buffer = GrownBuffer::try_grow(budget, socket_, traffic, kDistantNs);
    ASSERT_NE(buffer, nullptr);
    buffer->attach(loop_);
    pass(8);
    buffer->note(traffic);
    pass(8);
    EXPECT_GT(option(name), 2 * kSmallBytes);
    EXPECT_LE(option(name), SocketBudget::kBufferBytes);
    EXPECT_EQ(option(SO_RCVLOWAT), 1);
    EXPECT_EQ(budget.free_buffers(), 7);
    buffer->note(kTrickle);
    pass(3);
    EXPECT_EQ(option(name), 2 * kSmallBytes);
    EXPECT_EQ(budget.free_buffers(), 8);
  }
}

TEST_F(SocketGrowth, NearAndSlowClientsKeepSmallBuffers) {
  SocketBudget budget = budget_for(512);
  EXPECT_EQ(GrownBuffer::try_grow(budget, socket_, kTrickle, kDistantNs), nullptr);
  EXPECT_EQ(GrownBuffer::try_grow(budget, socket_, {.duration_ns = kSecondNs, .sent_bytes = 1 << 30}, 50'000), nullptr);
}

TEST_F(SocketGrowth, AnExplicitSizeStaysAndCausesAWarning) {
  config_.layers.from_files["socket.receive.buffer.bytes"] = "102400";
  config_.socket_receive_buffer_bytes = 102'400;
  SocketBudget budget = budget_for(512);
  ASSERT_EQ(warnings_.size(), 1U);
  EXPECT_TRUE(warnings_[0].starts_with("socket.receive.buffer.bytes=102400 limits each connection to about 4.9 MiB/s"));
  EXPECT_EQ(GrownBuffer::try_grow(budget, socket_, kProducer, kDistantNs), nullptr);
  EXPECT_NE(GrownBuffer::try_grow(budget, socket_, kConsumer, kDistantNs), nullptr);
}

TEST_F(SocketGrowth, AutotunedBuffersNeedNoBudget) { EXPECT_EQ(budget_for(1024).free_buffers(), 0); }

TEST_F(SocketGrowth, ThreadsShareTheBudget) {
  SocketBudget budget = budget_for(128);
  std::vector<std::unique_ptr<GrownBuffer>> buffers(6);
  std::vector<std::jthread> threads;
  threads.reserve(buffers.size());
  for (auto& buffer : buffers) {
    threads.emplace_back([&] { buffer = GrownBuffer::try_grow(budget, socket_, kConsumer, kDistantNs); });
  }
  threads.clear();
  EXPECT_EQ(std::erase(buffers, nullptr), 4U);
  buffers.clear();
  EXPECT_EQ(budget.free_buffers(), 2);
}

}  // namespace
}  // namespace pelton::broker::socket_growth_test
