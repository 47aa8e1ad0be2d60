#include "reactor/net/lazy_sender.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <vector>

#include "reactor/tls/make_stream.h"
#include "reactor/tls/tls_session.h"
#include "tests/support/test_io.h"

namespace pelton::lazy_sender_test {
namespace {

// Its sockets take everything.
struct SinkIo final : test::TestIo {
  int64_t try_send(SocketFd /*socket*/, const iovec* pieces, int count, bool /*more*/) override {
    ++sends;
    size_t bytes = 0;
    for (int index = 0; index < count; ++index) bytes += pieces[index].iov_len;
    return static_cast<int64_t>(bytes);
  }
  void limit_unsent(SocketFd /*socket*/, uint32_t /*bytes*/) override { ++limits; }

  size_t sends = 0;
  size_t limits = 0;
};

struct LazySenderTest : testing::Test {
  LazySender& add() {
    streams.push_back(make_stream(loop, -1, nullptr, {.buffers = &buffers, .turns = &turns}));
    return senders.emplace_back(*streams.back());
  }
  void queue(LazySender& sender, int pieces) {
    for (int piece = 0; piece < pieces; ++piece) sender.use(recent).push(as_bytes("x"));
  }
  void use_many_others() {
    for (size_t other = 0; other < RecentSenders::kKept; ++other) add().use(recent);
  }

  SinkIo io;
  Loop loop{io};
  BufferPool buffers{loop, 1 << 20, 0};
  SendTurns turns{loop};
  RecentSenders recent;
  std::vector<std::unique_ptr<ByteStream>> streams;
  std::deque<LazySender> senders;
};

TEST_F(LazySenderTest, AnIdleQueueIsReplacedAndItsBytesStillCount) {
  LazySender& sender = add();
  queue(sender, 3);
  sender.flush();
  use_many_others();
  queue(sender, 2);
  sender.flush();
  EXPECT_EQ(sender.get().counters().sent_bytes(), 2U);
  EXPECT_EQ(sender.sent_bytes(), 5U);
  EXPECT_EQ(io.limits, senders.size()) << "the limit is set once for each socket";
}

TEST_F(LazySenderTest, AQueueWithUnsentBytesStays) {
  LazySender& sender = add();
  queue(sender, 3);
  use_many_others();
  sender.flush();
  EXPECT_EQ(sender.sent_bytes(), 3U);
}

TEST_F(LazySenderTest, ThePiecesOf100PartitionsNeedOneCall) {
  LazySender& sender = add();
  queue(sender, 201);
  sender.flush();
  EXPECT_EQ(sender.sent_bytes(), 201U);
  EXPECT_EQ(io.sends, 1U);
}

}  // namespace
}  // namespace pelton::lazy_sender_test
