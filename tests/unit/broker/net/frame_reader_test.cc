// Frames out of a byte stream that arrives in pieces of any size, over real sockets.

#include "broker/network/net/frame_reader.h"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/core/config/frame_permits.h"
#include "reactor/core/loop.h"
#include "tests/support/test_io.h"

namespace pelton::broker::frame_reader_test {
namespace {

constexpr uint32_t kMaxFrame = 3 * 1024 * 1024;

struct Sink : FrameSink {
  std::vector<std::string> frames;
  std::vector<const uint8_t*> data;
  std::vector<ReadEnd> ends;
  int parts = 0;
  int stopped = 0;
  FrameReader* reader = nullptr;
  bool pause_each = false;
  bool pause_before = false;
  bool keeps_holds = false;
  std::vector<FrameHold> holds;

  void before_frames() override {
    if (pause_before) reader->pause();
  }
  void on_frame(const FrameHold& hold, MutableBytes frame) override {
    if (keeps_holds) holds.push_back(hold);
    frames.emplace_back(as_text(frame));
    data.push_back(frame.data());
    if (pause_each) reader->pause();
  }
  void on_part_of_frame() override { ++parts; }
  void on_read_end(ReadEnd end) override { ends.push_back(end); }
  void on_stopped() override { ++stopped; }
};

class FrameReaderTest : public ::testing::Test {
 protected:
  void SetUp() override {
    int pair[2];
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    here_ = pair[0];
    peer_ = pair[1];
    sink_.reader = &reader();
    reader().start();
  }
  void TearDown() override {
    reader().stop();
    ::shutdown(here_, SHUT_RDWR);
    for (int i = 0; i < 100 && !reader().idle(); ++i) loop_.run_turn(false);
    reader_.reset();
    ::close(here_);
    if (peer_ >= 0) ::close(peer_);
  }
  FrameReader& reader() {
    if (!reader_) reader_.emplace(io_, source_.emplace(io_, here_), pool_, turns_, sink_, kMaxFrame);
    return *reader_;
  }
  // Sends all of it while the loop turns.
  void send(std::string_view bytes) {
    while (!bytes.empty()) {
      ssize_t sent = ::send(peer_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent > 0) bytes.remove_prefix(static_cast<size_t>(sent));
      loop_.run_turn(false);
    }
    turn();
  }
  void turn() {
    for (int i = 0; i < 50; ++i) loop_.run_turn(false);
  }
  static std::string framed(const std::string& body) {
    std::string bytes(4, '\0');
    store_be(reinterpret_cast<uint8_t*>(bytes.data()), static_cast<int32_t>(body.size()));
    return bytes + body;
  }

  pelton::test::TestIo io_;
  Loop loop_{io_};
  BufferPool buffers_{loop_, 8 * 1024 * 1024, 1024 * 1024};
  ReceivePool pool_{io_, buffers_};
  TurnLine turns_{loop_, FrameReader::kTurnBytes};
  Sink sink_;
  std::optional<SocketSource> source_;
  std::optional<FrameReader> reader_;
  int here_ = -1, peer_ = -1;
};

constexpr size_t kLarge = 4 << 20;

struct ShardPool {
  ShardPool(Loop& loop, FramePermits& shared) : buffers(loop, kLarge / 4, 0), pool(loop.io(), buffers) {
    pool.use_permits(shared, loop);
  }
  FrameHold receive(size_t bytes) {
    FrameHold frame = pool.acquire_beyond(bytes, this, bytes);
    pool.end_growing(this);
    return frame;
  }
  BufferPool buffers;
  ReceivePool pool;
};

TEST_F(FrameReaderTest, ARestrictionAdmitsOneLargeFrameAndLetsAGrowingOneFinish) {
  FramePermits permits(FramePermits::Terms{});
  ShardPool early(loop_, permits), second(loop_, permits), third(loop_, permits);
  FrameHold half = early.pool.acquire_beyond(kLarge, &early, 2 * kLarge);
  permits.set_restricted(true);
  FrameHold permitted = second.receive(2 * kLarge);
  ASSERT_TRUE(half && permitted);
  EXPECT_TRUE(early.receive(2 * kLarge));
  EXPECT_FALSE(third.receive(2 * kLarge));
  permits.set_restricted(false);
  EXPECT_TRUE(third.receive(2 * kLarge));
}

TEST_F(FrameReaderTest, ThePermitOfAStalledFrameIsReplacedOnce) {
  FramePermits permits({.allowance = kLarge / 2, .permits = 1});
  ShardPool first(loop_, permits), second(loop_, permits), third(loop_, permits);

  FrameHold stalled = first.receive(kLarge);
  ASSERT_TRUE(stalled);
  EXPECT_FALSE(second.receive(kLarge));
  EXPECT_TRUE(second.receive(kLarge / 2));

  first.pool.replace_permit();
  FrameHold next = second.receive(kLarge);
  ASSERT_TRUE(next);
  EXPECT_TRUE(second.pool.is_overdrawn());
  second.pool.replace_permit();
  EXPECT_FALSE(third.receive(kLarge));

  stalled.reset();
  EXPECT_FALSE(second.pool.is_overdrawn());
  EXPECT_FALSE(third.receive(kLarge));
  next.reset();
  EXPECT_TRUE(third.receive(kLarge));
}

TEST_F(FrameReaderTest, FramesOfAnySizeInPiecesOfAnySize) {
  std::mt19937 random(7);
  std::vector<std::string> sent;
  std::string stream;
  for (size_t size : {10, 11, 300, 2'000, 16'380, 16'384, 16'385, 70'000, 500'000, 10, 2'900'000, 12}) {
    std::string body(size, '\0');
    for (char& c : body) c = static_cast<char>(random());
    stream += framed(body);
    sent.push_back(std::move(body));
  }
  for (size_t at = 0; at < stream.size();) {
    size_t piece = std::min<size_t>(1 + random() % 90'000, stream.size() - at);
    if (random() % 3 == 0) piece = std::min<size_t>(piece, 1 + random() % 5);
    send(std::string_view(stream).substr(at, piece));
    at += piece;
  }
  EXPECT_EQ(sink_.frames.size(), sent.size());
  EXPECT_TRUE(sink_.frames == sent);
  EXPECT_TRUE(sink_.ends.empty());
  EXPECT_EQ(reader().bytes_received(), stream.size());
}

TEST_F(FrameReaderTest, PauseKeepsTheRestForLater) {
  sink_.pause_each = true;
  send(framed("0123456789") + framed("abcdefghijk") + framed("ABCDEFGHIJKL"));
  EXPECT_EQ(sink_.frames, std::vector<std::string>({"0123456789"}));
  reader().resume();
  turn();
  EXPECT_EQ(sink_.frames.size(), 2u);
  sink_.pause_each = false;
  reader().resume();
  turn();
  EXPECT_EQ(sink_.frames.back(), "ABCDEFGHIJKL");
}

TEST_F(FrameReaderTest, WhoPausesBeforeFramesGetsThemLater) {
  sink_.pause_before = true;
  send(framed("0123456789") + framed("abcdefghijk"));
  EXPECT_TRUE(sink_.frames.empty());
  reader().resume();  // and pauses again
  turn();
  EXPECT_TRUE(sink_.frames.empty());
  sink_.pause_before = false;
  reader().resume();
  turn();
  EXPECT_EQ(sink_.frames, std::vector<std::string>({"0123456789", "abcdefghijk"}));
}

TEST_F(FrameReaderTest, SizesOutsideTheLimitsEndTheReading) {
  send(framed(std::string(10, 'x')) + std::string("\xff\xff\xff\xff", 4) + framed("0123456789"));
  EXPECT_EQ(sink_.frames.size(), 1u);
  EXPECT_EQ(sink_.ends, std::vector<ReadEnd>({ReadEnd::kBadFrameSize}));
}

TEST_F(FrameReaderTest, AClientWithTlsIsToldApart) {
  send(std::string_view("\x16\x03\x01\x02\x00\x01", 6));
  EXPECT_EQ(sink_.ends, std::vector<ReadEnd>({ReadEnd::kTlsHello}));
}

TEST_F(FrameReaderTest, TooLargeAndTooSmallAreRefused) {
  std::string size(4, '\0');
  store_be(reinterpret_cast<uint8_t*>(size.data()), static_cast<int32_t>(kMaxFrame + 1));
  send(size);
  EXPECT_EQ(sink_.ends.size(), 1u);
  EXPECT_EQ(buffers_.used_bytes(), 0u);
}

TEST_F(FrameReaderTest, AnAnnouncedSizeCostsOnlyWhatArrives) {
  std::string size(4, '\0');
  store_be(reinterpret_cast<uint8_t*>(size.data()), static_cast<int32_t>(kMaxFrame));
  send(size);
  EXPECT_TRUE(reader().mid_frame());
  EXPECT_EQ(buffers_.used_bytes(), 0u);
}

TEST_F(FrameReaderTest, MemoryGrowsWithWhatArrivesAndLessWhenItIsShort) {
  std::string stream = framed(std::string(kMaxFrame, 'x'));
  size_t quarter = pelton::test::TestIo::kBufferSize;
  send(std::string_view(stream).substr(0, quarter));
  EXPECT_LE(buffers_.used_bytes(), 16 * quarter);
  send(std::string_view(stream).substr(quarter, 500'000));
  EXPECT_EQ(buffers_.used_bytes(), 4u * 1024 * 1024) << "the whole frame's";
  send(std::string_view(stream).substr(quarter + 500'000));
  EXPECT_EQ(sink_.frames.size(), 1u);
  EXPECT_EQ(buffers_.used_bytes(), 0u);

  auto half = buffers_.acquire(4 * 1024 * 1024);
  ASSERT_TRUE(half);
  send(std::string_view(stream).substr(0, 300'000));
  EXPECT_LE(buffers_.used_bytes(), 4u * 1024 * 1024 + 4 * 300'000);
  half->reset();
  send(std::string_view(stream).substr(300'000));
  EXPECT_EQ(sink_.frames.size(), 2u);
}

TEST_F(FrameReaderTest, TheRestOfAFrameIsReceivedBehindItsBeginning) {
  std::string stream = framed("0123456789") + framed(std::string(3'000, 'a'));
  send(std::string_view(stream).substr(0, 100));
  const uint8_t* first = sink_.data.at(0);
  for (size_t at = 100; at < stream.size(); at += 100) send(std::string_view(stream).substr(at, 100));
  ASSERT_EQ(sink_.frames.size(), 2u);
  EXPECT_EQ(sink_.data[1], first + 10 + 4);
}

TEST_F(FrameReaderTest, AFrameThatIsNotWholeLeavesScarceLeasesToOthers) {
  std::vector<Lease> taken;
  while (auto lease = io_.lease()) taken.push_back(*lease);
  ASSERT_TRUE(io_.leases_are_scarce());
  size_t free = io_.free_buffers();
  std::string stream = framed(std::string(3'000, 'a'));
  send(std::string_view(stream).substr(0, 100));
  EXPECT_TRUE(reader().mid_frame());
  EXPECT_EQ(io_.free_buffers(), free);
  EXPECT_GT(buffers_.used_bytes(), 0u);
  send(std::string_view(stream).substr(100));
  EXPECT_EQ(sink_.frames.size(), 1u);
  EXPECT_EQ(buffers_.used_bytes(), 0u);
  for (const Lease& lease : taken) io_.release(lease);
}

TEST_F(FrameReaderTest, WithoutMemoryForItTheFrameStaysInItsLease) {
  std::vector<Lease> taken;
  while (auto lease = io_.lease()) taken.push_back(*lease);
  auto all = buffers_.acquire(8 * 1024 * 1024);
  ASSERT_TRUE(all);
  std::string stream = framed(std::string(3'000, 'a'));
  send(std::string_view(stream).substr(0, 100));
  send(std::string_view(stream).substr(100));
  EXPECT_EQ(sink_.frames.size(), 1u);
  for (const Lease& lease : taken) io_.release(lease);
}

TEST_F(FrameReaderTest, AStoppedReaderHoldsNothing) {
  size_t free = io_.free_buffers();
  std::string stream = framed(std::string(3'000, 'a'));
  send(std::string_view(stream).substr(0, 100));
  EXPECT_LT(io_.free_buffers(), free);
  reader().stop();
  EXPECT_EQ(sink_.stopped, 0) << "a receive waits for more";
  ::shutdown(here_, SHUT_RDWR);
  turn();
  EXPECT_EQ(sink_.stopped, 1);
  EXPECT_EQ(io_.free_buffers(), free);
}

TEST_F(FrameReaderTest, WaitsWhileThePoolIsEmptyAndGoesOn) {
  auto all = buffers_.acquire(8 * 1024 * 1024);
  ASSERT_TRUE(all);
  int other = 0;
  ASSERT_TRUE(pool_.acquire_beyond(100, &other)) << "another one may pass the limit";
  std::string body(100'000, 'b');
  send(framed(body));
  EXPECT_TRUE(sink_.frames.empty());
  EXPECT_TRUE(sink_.ends.empty());
  EXPECT_FALSE(reader_->has_waited());
  all->reset();
  turn();
  ASSERT_EQ(sink_.frames.size(), 1u);
  EXPECT_TRUE(sink_.frames[0] == body);
  EXPECT_TRUE(reader_->has_waited()) << "its deadline must not blame the client";
}

// Both hold what the other one needs: one of them passes the limit, then there is room for the other.
TEST_F(FrameReaderTest, TwoThatGrowDoNotBlockEachOther) {
  int pair[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
  Sink other_sink;
  SocketSource other_source(io_, pair[0]);
  FrameReader other(io_, other_source, pool_, turns_, other_sink, kMaxFrame);
  other.start();
  std::string stream = framed(std::string(2'900'000, 'x'));
  // More than half is in use: blocks grow by what has come.
  auto used = buffers_.acquire(4 * 1024 * 1024);
  ASSERT_TRUE(used);
  size_t sent[2] = {0, 0};
  int sockets[2] = {peer_, pair[1]};
  for (int idle = 0; idle < 200; ++idle) {
    for (int i = 0; i < 2; ++i) {
      ssize_t took = ::send(sockets[i], stream.data() + sent[i], std::min<size_t>(stream.size() - sent[i], 50'000),
                            MSG_NOSIGNAL);
      if (took <= 0) continue;
      sent[i] += static_cast<size_t>(took);
      idle = 0;
    }
    for (int i = 0; i < 5; ++i) loop_.run_turn(false);
    EXPECT_LE(buffers_.used_bytes(), (8u + 4) * 1024 * 1024) << "by one frame at most";
  }
  EXPECT_EQ(sink_.frames.size(), 1u);
  EXPECT_EQ(other_sink.frames.size(), 1u);
  EXPECT_EQ(buffers_.used_bytes(), 4u * 1024 * 1024);
  other.stop();
  ::shutdown(pair[0], SHUT_RDWR);
  turn();
  ::close(pair[0]);
  ::close(pair[1]);
}

TEST_F(FrameReaderTest, OneAtATimePassesTheLimit) {
  constexpr size_t kMiB = 1024 * 1024;
  int one = 0, two = 0;
  FrameHold large = pool_.acquire(4 * kMiB), larger = pool_.acquire(2 * kMiB);
  ASSERT_TRUE(large && larger);
  EXPECT_FALSE(pool_.acquire(2 * kMiB)) << "the last quarter is for small ones";
  FrameHold small = pool_.acquire(kMiB), smaller = pool_.acquire(kMiB);
  EXPECT_TRUE(small && smaller);
  EXPECT_FALSE(pool_.acquire(100'000));
  FrameHold beyond = pool_.acquire_beyond(2 * kMiB, &one);
  EXPECT_TRUE(beyond);
  EXPECT_FALSE(pool_.acquire_beyond(kMiB, &two));
  EXPECT_TRUE(pool_.acquire_beyond(4 * kMiB, &one)) << "again, until its frame is whole";
  pool_.end_growing(&two);
  EXPECT_FALSE(pool_.acquire_beyond(kMiB, &two));
  pool_.end_growing(&one);
  EXPECT_FALSE(pool_.acquire_beyond(kMiB, &two)) << "what the first has passed it by is in use";
  beyond.reset();
  EXPECT_TRUE(pool_.acquire_beyond(kMiB, &two));
}

TEST_F(FrameReaderTest, PipelinedFramesPassTheLimitOneAfterAnother) {
  auto all = buffers_.acquire(8 * 1024 * 1024);
  ASSERT_TRUE(all);
  const std::string stream = framed(std::string(100'000, 'a')) + framed(std::string(100'000, 'b'));
  for (size_t sent = 0, idle = 0; idle < 200; ++idle) {
    sent += std::max<ssize_t>(::send(peer_, stream.data() + sent, stream.size() - sent, MSG_NOSIGNAL), 0);
    loop_.run_turn(false);
  }
  EXPECT_EQ(sink_.frames.size(), 2U);
}

TEST_F(FrameReaderTest, BytesOfAMigratedConnectionDoNotKeepFramesFromGrowing) {
  auto all = buffers_.acquire(8 * 1024 * 1024);
  auto migrated = buffers_.acquire(100, SIZE_MAX);  // take_over() does this when leases are scarce.
  ASSERT_TRUE(all && migrated);
  int grower = 0;
  EXPECT_TRUE(pool_.acquire_beyond(100, &grower));
}

TEST_F(FrameReaderTest, WhoIsStoppedWhileItWaitsHoldsNothing) {
  auto most = buffers_.acquire(8 * 1024 * 1024);
  ASSERT_TRUE(most);
  int other = 0;
  ASSERT_TRUE(pool_.acquire_beyond(100, &other));
  size_t free = io_.free_buffers();
  send(framed(std::string(100'000, 'b')));
  ASSERT_TRUE(reader().waits_for_buffer());
  EXPECT_LT(io_.free_buffers(), free);
  reader().stop();
  EXPECT_EQ(io_.free_buffers(), free);
  pool_.end_growing(&other);
}

TEST_F(FrameReaderTest, WhoIsStoppedWhenMemoryIsThereAgainSaysWhenItIsIdle) {
  auto most = buffers_.acquire(8 * 1024 * 1024);
  ASSERT_TRUE(most);
  int other = 0;
  ASSERT_TRUE(pool_.acquire_beyond(100, &other));
  send(framed(std::string(100'000, 'b')));
  ASSERT_TRUE(reader().waits_for_buffer());
  most->reset();  // it tries again in the next turn
  reader().stop();
  EXPECT_FALSE(reader().idle());
  EXPECT_EQ(sink_.stopped, 0);
  turn();
  EXPECT_TRUE(reader().idle());
  EXPECT_EQ(sink_.stopped, 1);
  pool_.end_growing(&other);
}

TEST_F(FrameReaderTest, WhoGetsMuchTakesTurnsAndWhoGetsLittleDoesNot) {
  // The line is used up in each turn by somebody else.
  struct Greedy {
    TurnLine& turns;
    TurnPlace place{this, [](void* self) { static_cast<Greedy*>(self)->go(); }};
    void go() {
      turns.take(FrameReader::kTurnBytes);
      turns.wait(place);
    }
  } greedy{turns_};
  greedy.go();
  auto send_one = [&](size_t bytes) {
    size_t before = sink_.frames.size();
    std::string frame = framed(std::string(bytes - 4, 'x'));
    ASSERT_EQ(::send(peer_, frame.data(), bytes, 0), static_cast<ssize_t>(bytes));
    for (int i = 0; i < 10 && sink_.frames.size() == before; ++i) loop_.run_turn(false);
    ASSERT_EQ(sink_.frames.size(), before + 1);
  };
  send_one(FrameReader::kLittle);
  EXPECT_FALSE(reader().waits_for_turn());
  send_one(FrameReader::kLittle + 1);
  EXPECT_TRUE(reader().waits_for_turn());
  send_one(FrameReader::kLittle + 1);
  EXPECT_FALSE(reader().has_waited()) << "who trickles a large frame would get its deadline put off";

  ASSERT_TRUE(reader().waits_for_turn());
  reader().stop();
  EXPECT_TRUE(reader().idle());
  turns_.leave(greedy.place);
  EXPECT_EQ(turns_.waiting(), 0u);
}

TEST_F(FrameReaderTest, AnotherReaderGoesOnWithWhatIsUnread) {
  sink_.pause_each = true;
  std::string last = framed("ABCDEFGHIJKL");
  send(framed("0123456789") + framed("abcdefghijk") + last.substr(0, 6));
  ASSERT_TRUE(reader().can_hand_over());
  std::string unread(as_text(reader().unread()));
  reader().stop();
  reader_.reset();

  // Where neither a lease nor the limit leaves room for it.
  std::vector<Lease> taken;
  while (auto lease = io_.lease()) taken.push_back(*lease);
  auto all = buffers_.acquire(8 * 1024 * 1024);
  sink_.pause_each = false;
  reader().start(as_bytes(unread));
  send(last.substr(6));
  EXPECT_EQ(sink_.frames, std::vector<std::string>({"0123456789", "abcdefghijk", "ABCDEFGHIJKL"}));
  for (const Lease& lease : taken) io_.release(lease);
}

TEST_F(FrameReaderTest, OnlyRequestsOtherThanProduceUseTheReserve) {
  reader().allow_reserve();
  auto all = buffers_.acquire(8 * 1024 * 1024);
  FrameHold beyond = pool_.acquire_beyond(1, this);
  // Each frame keeps its lease, until none is left.
  sink_.keeps_holds = true;
  std::string fetch = std::string("\0\1", 2) + std::string(5'000, 'f');
  for (size_t sent = 1; sink_.holds.empty() || !ReceivePool::is_reserve(*sink_.holds.back().get()); ++sent) {
    send(framed(fetch));
    ASSERT_EQ(sink_.frames.size(), sent);
  }
  sink_.holds.pop_back();
  sink_.keeps_holds = false;
  sink_.frames.clear();

  std::string produce(20, '\0');
  send(framed(fetch) + framed(produce));
  EXPECT_TRUE(sink_.frames == std::vector{fetch});
  EXPECT_TRUE(reader().waits_for_buffer());
  sink_.holds.clear();
  all.reset();
  turn();
  EXPECT_TRUE(sink_.frames == (std::vector{fetch, produce}));
  EXPECT_TRUE(pool_.acquire_reserve(ReceivePool::kReserveBytes)) << "the reserve was not released";
}

TEST_F(FrameReaderTest, TellsOfFramesThatAreNotWhole) {
  std::string frame = framed("0123456789");
  send(frame);
  EXPECT_EQ(sink_.parts, 0);
  send(frame.substr(0, 2));
  EXPECT_EQ(sink_.parts, 1);
  send(frame.substr(2, 5));
  EXPECT_EQ(sink_.parts, 2);
  send(frame.substr(7));
  EXPECT_EQ(sink_.parts, 2);
  EXPECT_EQ(sink_.frames.size(), 2u);
  // What comes while nobody wants it is not late.
  reader().pause();
  send(frame + frame.substr(0, 3));
  EXPECT_EQ(sink_.parts, 2);
  reader().resume();
  turn();
  EXPECT_EQ(sink_.parts, 3);
  EXPECT_EQ(sink_.frames.size(), 3u);
}

TEST_F(FrameReaderTest, TellsTheEndOfThePeer) {
  send(framed("0123456789"));
  ::close(peer_);
  peer_ = -1;
  turn();
  EXPECT_EQ(sink_.frames.size(), 1u);
  EXPECT_EQ(sink_.ends, std::vector<ReadEnd>({ReadEnd::kPeerFinished}));
}

}  // namespace
}  // namespace pelton::broker::frame_reader_test
