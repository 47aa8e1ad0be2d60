// The metrics listener of a whole broker.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <vector>

#include <unistd.h>

#include "reactor/linux/posix_sockets.h"
#include "tests/unit/broker/served_broker.h"
#include "tests/unit/reactor/backends.h"

namespace pelton::broker::http_listener_test {
namespace {

// Accepts as io_uring does: the operation is pending again as soon as its completion has run. The clock can be put
// forward.
class AcceptingIo final : public pelton::test::TestIo {
 public:
  struct Accept {
    explicit Accept(AcceptOp& its_op) : op(its_op) {}
    void tell(int32_t result) {
      op.done.set_result(result);
      op.done.run();
      if (result != -ECANCELED) op.done.mark_started();
    }
    AcceptOp& op;
    AcceptOp own{Completion::bind<&Accept::tell>(this)};
  };

  uint64_t now_ns() override { return TestIo::now_ns() + ahead_ns; }
  void accept(SocketFd listener, AcceptOp& op) override {
    op.done.mark_started();
    accepts.push_back(std::make_unique<Accept>(op));
    TestIo::accept(listener, accepts.back()->own);
  }
  void stop_accept(AcceptOp& op) override {
    auto stopped = std::ranges::find_if(accepts, [&](const auto& each) { return &each->op == &op; });
    TestIo::stop_accept((*stopped)->own);
  }

  std::vector<std::unique_ptr<Accept>> accepts;
  uint64_t ahead_ns = 0;
};

class AcceptingBroker final : public test::ServedBroker {
 public:
  AcceptingBroker() : ServedBroker(1) {}
  AcceptingIo& io() { return static_cast<AcceptingIo&>(server->shard(0).shard.io()); }

 private:
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<AcceptingIo>(); }
};

SocketAddress free_address() {
  SocketFd taken = posix::listen({"127.0.0.1", 0}, 1, posix::ListenerMode::kBlocking).value();
  SocketAddress address = posix::local_address(taken).value();
  ::close(taken);
  return address;
}

TEST(HttpListenerTest, GoesOnAfterAnAcceptThatFailed) {
  SocketAddress address = free_address();
  AcceptingBroker broker;
  broker.config.metrics_listener = address;
  broker.start();
  ASSERT_TRUE(broker.server->listen_metrics("test").has_value());
  broker.io().accepts.back()->tell(-EMFILE);
  broker.io().ahead_ns += 1'000'000'000;
  pelton::test::Client client(address.port);
  client.send("GET /health HTTP/1.1\r\n\r\n");
  std::string answer;
  broker.turn_until([&] {
    answer += client.take(1'024);
    return answer.ends_with("ok\n");
  });
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 ")) << answer;
}

}  // namespace
}  // namespace pelton::broker::http_listener_test
