// Tests what is particular to EpollIo. The contract of Io is tested in core/io_test.cc.
#include "reactor/epoll/epoll_io.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <csignal>
#include <deque>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/unit/reactor/backends.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::epoll_io_test {
namespace {

using test::Client;
using test::Results;
using test::TestIo;

constexpr uint64_t kSecond = 1'000'000'000;

void poll_once(Io& io, uint64_t deadline_ns = 0) {
  ReadyList ready;
  io.poll(ready, deadline_ns);
  while (!ready.empty()) {
    Completion& completion = ready.front();
    ready.pop_front();
    completion.run();
  }
}

void finish(Io& io, const Completion& completion) {
  uint64_t limit = io.now_ns() + 20 * kSecond;
  while (completion.pending() && io.now_ns() < limit) poll_once(io, limit);
  ASSERT_FALSE(completion.pending());
}

bool is_readable(const EpollIo& io, int timeout_ms = 0) {
  pollfd watched{.fd = io.descriptor(), .events = POLLIN, .revents = 0};
  return ::poll(&watched, 1, timeout_ms) == 1;
}

std::string receive(Io& io, SocketFd socket) {
  Results got;
  RecvOp op(got.completion());
  io.recv(socket, op);
  finish(io, op.done);
  if (got.last() <= 0) return {};
  std::string text(reinterpret_cast<char*>(op.lease.data), op.lease.size);
  io.release(op.lease);
  return text;
}

// Returns the directories in /proc of the running file workers.
std::vector<std::filesystem::path> file_workers() {
  std::vector<std::filesystem::path> found;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    if (std::ifstream(task.path() / "comm") >> name && name == "file-worker") found.push_back(task.path());
  }
  return found;
}

class EpollIoTest : public testing::Test {
 protected:
  ~EpollIoTest() override { io_.close(listener_); }

  SocketFd accept() const {
    pollfd watched{.fd = listener_, .events = POLLIN, .revents = 0};
    EXPECT_EQ(::poll(&watched, 1, 20'000), 1);
    return ::accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  }

  TestIo io_;
  SocketFd listener_ = io_.listen({"127.0.0.1", 0}, 256).value();
  uint16_t port_ = io_.local_address(listener_)->port;
};

TEST_F(EpollIoTest, ASocketMovesToAnotherIoAndBack) {
  TestIo other;
  Client client(port_);
  SocketFd socket = accept();
  client.send("one");
  EXPECT_EQ(receive(io_, socket), "one");
  client.send("two");
  EXPECT_EQ(receive(other, socket), "two");
  client.send("three");
  ASSERT_TRUE(is_readable(other, 20'000));
  io_.prepare_external_wait(std::nullopt);
  EXPECT_FALSE(is_readable(io_)) << "the first Io must not be woken any more";
  poll_once(other);  // This consumes the only event.
  EXPECT_EQ(receive(io_, socket), "three");
  io_.close(socket);
}

TEST_F(EpollIoTest, ADescriptorThatAnotherIoClosedCanBeReused) {
  TestIo other;
  Client first(port_), second(port_);
  SocketFd socket = accept();
  first.send("one");
  EXPECT_EQ(receive(io_, socket), "one");
  other.close(socket);
  ASSERT_EQ(accept(), socket);
  second.send("two");
  EXPECT_EQ(receive(io_, socket), "two");
  io_.close(socket);
}

TEST_F(EpollIoTest, AnEndOfStreamThatArrivedWithTheDataIsNotLost) {
  Client client(port_);
  SocketFd socket = accept();
  client.send("last");
  client.close();
  pollfd watched{.fd = socket, .events = POLLRDHUP, .revents = 0};
  ASSERT_EQ(::poll(&watched, 1, 20'000), 1);
  EXPECT_EQ(receive(io_, socket), "last");
  EXPECT_EQ(receive(io_, socket), "");
  io_.close(socket);
}

TEST_F(EpollIoTest, AHeldReceiveEndsWithFewerBytesThanItAwaited) {
  Client client(port_);
  SocketFd socket = accept();
  std::vector<uint8_t> bytes(100'000);
  Results got;
  RecvOp op(got.completion());
  op.into = bytes;
  op.awaited = 100'000;
  io_.recv(socket, op);
  EXPECT_EQ(op.held_back, socket);
  client.send("few");
  finish(io_, op.done);
  EXPECT_EQ(got.last(), 3);
  EXPECT_EQ(op.held_back, -1);
  io_.close(socket);
}

TEST_F(EpollIoTest, AcceptsABacklogThatIsLongerThanOneRun) {
  std::deque<Client> clients;
  for (int i = 0; i < 150; ++i) clients.emplace_back(port_);
  Results accepted;
  AcceptOp op(accepted.completion());
  io_.accept(listener_, op);
  uint64_t limit = io_.now_ns() + 20 * kSecond;
  while (accepted.list.size() < clients.size() && io_.now_ns() < limit) poll_once(io_, limit);
  EXPECT_EQ(accepted.list.size(), clients.size());
  for (int32_t socket : accepted.list) io_.close(socket);
  io_.stop_accept(op);
  finish(io_, op.done);
}

TEST_F(EpollIoTest, CloseCancelsPendingOperations) {
  Client client(port_);
  SocketFd socket = accept();
  Results got;
  RecvOp op(got.completion());
  io_.recv(socket, op);
  io_.close(socket);
  finish(io_, op.done);
  EXPECT_EQ(got.last(), -ECANCELED);
}

TEST_F(EpollIoTest, TheDescriptorFollowsTheDeadline) {
  io_.prepare_external_wait(std::nullopt);
  EXPECT_FALSE(is_readable(io_));
  uint64_t deadline = io_.now_ns() + 2'000'000;
  io_.prepare_external_wait(deadline);
  ASSERT_TRUE(is_readable(io_, 20'000));
  EXPECT_GE(io_.now_ns(), deadline);
  io_.prepare_external_wait(io_.now_ns() + 3600 * kSecond);
  EXPECT_FALSE(is_readable(io_)) << "a later deadline replaces one that has passed";
  io_.prepare_external_wait(0);
  EXPECT_TRUE(is_readable(io_));
  poll_once(io_);
  io_.prepare_external_wait(std::nullopt);
  EXPECT_FALSE(is_readable(io_));
  io_.wake();
  EXPECT_TRUE(is_readable(io_));
}

TEST_F(EpollIoTest, TheDescriptorReportsRememberedReadiness) {
  Client client(port_);
  SocketFd socket = accept();
  uint8_t byte = 0;
  Results got;
  RecvOp op(got.completion());
  op.into = {&byte, 1};
  client.send("ab");
  for (char expected : {'a', 'b'}) {
    io_.recv(socket, op);
    io_.prepare_external_wait(std::nullopt);
    ASSERT_TRUE(is_readable(io_, 20'000));
    poll_once(io_);
    ASSERT_FALSE(op.done.pending());
    EXPECT_EQ(byte, expected);
  }
  io_.recv(socket, op);
  io_.prepare_external_wait(std::nullopt);
  EXPECT_FALSE(is_readable(io_));
  io_.close(socket);
  finish(io_, op.done);
}

TEST_F(EpollIoTest, AnEarlierTimerDoesNotEndALaterPoll) {
  io_.wake();
  poll_once(io_, io_.now_ns() + 2'000'000);
  uint64_t deadline = io_.now_ns() + 20'000'000;
  poll_once(io_, deadline);
  EXPECT_GE(io_.now_ns(), deadline);
}

TEST(EpollProcessTest, CreateLeavesSigpipeAlone) {
  auto before = std::signal(SIGPIPE, SIG_DFL);
  EXPECT_TRUE(EpollIo::create());
  EXPECT_EQ(std::signal(SIGPIPE, before), SIG_DFL);
}

// A fill of a full pipe blocks in the kernel, as a read from a slow disk does.
TEST(EpollProcessTest, BlockedReadsLeaveAWorkerForSyncs) {
  test::TempDir dir;
  auto io = std::move(EpollIo::create({.max_file_workers = 3, .max_cold_reads = 2}).value());
  EXPECT_TRUE(file_workers().empty()) << "workers start on demand";
  FileFd file = io->files().open(dir / "file", OpenMode::kCreate).value();
  ASSERT_EQ(::write(file, "x", 1), 1);
  int ends[2];
  ASSERT_EQ(::pipe2(ends, O_CLOEXEC), 0);
  std::string block(static_cast<size_t>(::fcntl(ends[1], F_GETPIPE_SZ)), 'p');
  ASSERT_EQ(::write(ends[1], block.data(), block.size()), std::ssize(block));

  Results filled, synced;
  std::deque<Op> fills;
  for (int i = 0; i < 6; ++i) io->fill({ends[0], ends[1]}, file, 0, 1, fills.emplace_back(filled.completion()));
  Op sync(synced.completion());
  io->sync(file, sync);
  finish(*io, sync.done);
  EXPECT_EQ(synced.list, std::vector<int32_t>{0});
  EXPECT_TRUE(filled.empty());

  ASSERT_EQ(::read(ends[0], block.data(), block.size()), std::ssize(block));
  for (const Op& fill : fills) finish(*io, fill.done);
  EXPECT_EQ(filled.list, std::vector<int32_t>(6, 1));

  auto workers = file_workers();
  EXPECT_FALSE(workers.empty());
  EXPECT_LE(workers.size(), 3 + TaskThreads::kSpareThreads);
  for (const auto& worker : workers) {
    std::ifstream status(worker / "status");
    std::string word;
    while (status >> word && word != "SigBlk:") continue;
    uint64_t blocked = 0;
    status >> std::hex >> blocked;
    for (int signal : {SIGINT, SIGTERM, SIGPIPE, SIGUSR1}) EXPECT_EQ(blocked >> (signal - 1) & 1, 1u) << signal;
  }
  for (int fd : {file, ends[0], ends[1]}) ::close(fd);
}

}  // namespace
}  // namespace pelton::epoll_io_test
