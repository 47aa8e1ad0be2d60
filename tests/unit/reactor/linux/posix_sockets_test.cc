#include "reactor/linux/posix_sockets.h"

#include <csignal>
#include <thread>

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/reactor/backends.h"

namespace pelton::posix_sockets_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

// A listener on a port of its own.
struct Listener {
  Listener() {
    auto opened = posix::listen({"127.0.0.1", 0}, 1, posix::ListenerMode::kBlocking);
    EXPECT_TRUE(opened.has_value());
    socket = *opened;
    address = *posix::local_address(socket);
  }
  void close() { ::close(static_cast<int>(socket)); }
  SocketFd socket{};
  SocketAddress address;
};

TEST(PosixSockets, BothEndsOfAConnectionHaveNoDelayAndKeepalive) {
  Listener listener;
  auto outgoing = posix::start_connect(listener.address);
  ASSERT_TRUE(outgoing.has_value());
  for (int end : {static_cast<int>(*outgoing), ::accept(static_cast<int>(listener.socket), nullptr, nullptr)}) {
    auto is_on = [end](int level, int option) {
      int value = 0;
      socklen_t size = sizeof value;
      return ::getsockopt(end, level, option, &value, &size) == 0 && value != 0;
    };
    EXPECT_TRUE(is_on(IPPROTO_TCP, TCP_NODELAY));
    EXPECT_TRUE(is_on(SOL_SOCKET, SO_KEEPALIVE));
    ::close(end);
  }
  listener.close();
}

struct Nobody {
  void on_accept(int32_t) {}
};

TEST(Listen, APortHasOneListenerAndThoseWhoJoinIt) {
  Listener picked;
  picked.close();
  auto given = posix::listen(picked.address, 1, posix::ListenerMode::kBlocking);
  ASSERT_TRUE(given.has_value());
  auto stranger = posix::listen(picked.address, 1, posix::ListenerMode::kBlocking);
  ASSERT_FALSE(stranger.has_value());
  EXPECT_EQ(stranger.error().code, EADDRINUSE);
  auto joined = posix::listen(picked.address, 1, posix::ListenerMode::kBlocking, posix::PortUse::kShared);
  ASSERT_TRUE(joined.has_value());
  ::close(*given);
  ::close(*joined);
}

TEST(WaitFree, APortThatStaysTakenIsToldAfterThePatience) {
  Listener taken;
  auto begun = steady_clock::now();
  Status free = posix::wait_free(taken.address, milliseconds(20));
  ASSERT_FALSE(free.has_value());
  EXPECT_EQ(free.error().code, EADDRINUSE);
  EXPECT_GE(steady_clock::now() - begun, milliseconds(20));
  taken.close();
  EXPECT_TRUE(posix::wait_free(taken.address, milliseconds(0)).has_value());
}

TEST(WaitFree, APortThatIsGivenBackIsTaken) {
  Listener taken;
  std::thread giver([&] {
    std::this_thread::sleep_for(milliseconds(30));
    taken.close();
  });
  EXPECT_TRUE(posix::wait_free(taken.address, std::chrono::seconds(30)).has_value());
  giver.join();
}

// The kernel holds what a ring's operations hold until the ring is torn down, behind the death of its process.
TEST(WaitFree, APortOfAKilledRing) {
  int told[2];
  ASSERT_EQ(::pipe(told), 0);
  pid_t child = ::fork();
  if (child == 0) {
    auto io = test::make_uring({});
    auto opened = posix::listen({"127.0.0.1", 0}, 1, posix::ListenerMode::kBlocking);
    Nobody nobody;
    AcceptOp accepting(Completion::bind<&Nobody::on_accept>(&nobody));
    io->accept(*opened, accepting);
    ReadyList ready;
    io->poll(ready, 0);
    uint16_t port = posix::local_address(*opened)->port;
    (void)!::write(told[1], &port, sizeof port);
    for (;;) ::pause();
  }
  uint16_t port = 0;
  ASSERT_EQ(::read(told[0], &port, sizeof port), static_cast<ssize_t>(sizeof port));
  ::kill(child, SIGKILL);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  EXPECT_TRUE(posix::wait_free({"127.0.0.1", port}, std::chrono::seconds(30)).has_value());
  ::close(told[0]);
  ::close(told[1]);
}

}  // namespace
}  // namespace pelton::posix_sockets_test
