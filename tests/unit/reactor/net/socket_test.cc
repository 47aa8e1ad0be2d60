#include "reactor/net/direct_sender.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/reactor/backends.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::socket_test {
namespace {

using test::Client;
using testing::ElementsAre;

constexpr uint64_t kSecond = 1'000'000'000;

std::string pattern(size_t size, uint32_t seed) {
  std::string text(size, '\0');
  for (char& c : text) c = static_cast<char>((seed = seed * 1664525 + 1013904223) >> 24);
  return text;
}

// A reply of the test's own: keeps its bytes, and what its end was.
struct Answer {
  explicit Answer(std::string text) : bytes(std::move(text)) {}
  void on_end(SendEnd how) {
    ends.push_back(how);
    if (then != nullptr) then(*this);
  }
  std::string bytes;
  std::vector<SendEnd> ends;
  SendReply reply = SendReply::bind<&Answer::on_end>(this);
  void (*then)(Answer&) = nullptr;
  SendQueue* queue = nullptr;
};

// One connection of a loop over any Io.
class Harness {
 public:
  explicit Harness(std::unique_ptr<Io> io) : io_(std::move(io)), loop_(*io_) {
    SocketFd listener = io_->listen({"127.0.0.1", 0}, 16).value();
    test::Results accepted;
    AcceptOp op(accepted.completion());
    io_->accept(listener, op);
    client_ = std::make_unique<Client>(io_->local_address(listener)->port);
    turn_until([&] { return !accepted.empty(); });
    socket_ = accepted.last();
    io_->set_buffer_sizes(socket_, 64 * 1024, 0);  // full soon
    io_->stop_accept(op);
    turn_until([&] { return accepted.last() == -ECANCELED; });
    io_->close(listener);
  }
  ~Harness() {
    queue_.reset();
    io_->close(socket_);
    for (FileFd file : files_) io_->close(file);
  }

  SendQueue& open(SendPath path, size_t buffer_limit = 1 << 20) {
    pool_ = std::make_unique<BufferPool>(loop_, buffer_limit, 1 << 20);
    SendOptions options;
    options.path = path;
    options.buffers = pool_.get();
    options.turns = &turns_;
    queue_ = std::make_unique<DirectSender>(loop_, DirectSocket::without_tls(socket_), options);
    return *queue_;
  }

  FileFd make_file(const std::string& text) {
    FileFd fd = io_->files().open(dir_ / std::to_string(files_.size()), OpenMode::kCreate).value();
    iovec piece{const_cast<char*>(text.data()), text.size()};
    CHECK(io_->files().pwritev(fd, &piece, 1, 0).has_value());
    files_.push_back(fd);
    return fd;
  }

  template <class Done>
  void turn_until(Done done) {
    uint64_t limit = io_->now_ns() + 20 * kSecond;
    struct Tick {
      void fire() {}
      Timer timer = Timer::bind<&Tick::fire>(this);
    } tick;
    while (!done()) {
      CHECK(io_->now_ns() < limit, "nothing more happens");
      loop_.timers().start(tick.timer, io_->now_ns() + 5'000'000);
      loop_.run_turn(true);
    }
  }

  // Turns the loop while the client reads `count` bytes.
  std::string collect(size_t count) {
    std::string got;
    turn_until([&] {
      got += client_->take(count - got.size());
      return got.size() == count;
    });
    return got;
  }

  Io& io() { return *io_; }
  Loop& loop() { return loop_; }
  Client& client() { return *client_; }
  SendQueue& queue() { return *queue_; }
  BufferPool& pool() { return *pool_; }
  SocketFd socket() const { return socket_; }
  // Others have had their answers in this turn.
  void make_crowd() {
    while (turns_.sends_at_once()) {
    }
  }

 private:
  test::TempDir dir_;
  std::unique_ptr<Io> io_;
  Loop loop_;
  std::unique_ptr<Client> client_;
  SocketFd socket_ = -1;
  std::unique_ptr<BufferPool> pool_;
  SendTurns turns_{loop_};
  std::unique_ptr<SendQueue> queue_;
  std::vector<FileFd> files_;
};

class SocketTest : public testing::TestWithParam<test::Backend> {
 protected:
  Harness here_{GetParam().make()};
};

INSTANTIATE_TEST_SUITE_P(Every, SocketTest, testing::ValuesIn(test::kBackends), test::name_of);

TEST_P(SocketTest, RepliesOfOneTurnGoOutInOrder) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  std::deque<Answer> answers;
  std::string all;
  for (uint32_t i = 0; i < 100; ++i) {
    Answer& answer = answers.emplace_back(pattern(1 + i * 13 % 50, i));
    all += answer.bytes;
    queue.push(as_bytes(answer.bytes));
    queue.end_reply(answer.reply);
    EXPECT_TRUE(answer.ends.empty());
  }
  EXPECT_EQ(queue.queued_bytes(), all.size());
  queue.flush();
  EXPECT_EQ(here_.collect(all.size()), all);
  here_.turn_until([&] { return queue.idle(); });
  for (Answer& answer : answers) EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kSent));
  EXPECT_EQ(queue.queued_bytes(), 0u);
}

TEST_P(SocketTest, MixedPiecesArriveAsTheyAreByEveryWay) {
  for (SendPath path : {SendPath::kAuto, SendPath::kSendfile, SendPath::kSplice, SendPath::kCopy}) {
    SendQueue& queue = here_.open(path);
    std::string data = pattern(1'000'000, 77);
    FileFd file = here_.make_file(data);
    std::deque<Answer> answers;
    std::string all;
    for (uint32_t i = 0; i < 8; ++i) {
      Answer& answer = answers.emplace_back(pattern(40, i));
      uint64_t position = i * 1001, length = i == 3 ? 900'000 : i * 4099;
      std::string_view bytes = answer.bytes;
      queue.push(as_bytes(bytes.substr(0, 30)));
      queue.push(file, position, length);
      queue.push(file, 5, i % 2);
      queue.push(as_bytes(bytes.substr(30)));
      queue.end_reply(answer.reply);
      all += answer.bytes.substr(0, 30) + data.substr(position, length) + data.substr(5, i % 2) +
             answer.bytes.substr(30);
    }
    queue.flush();
    EXPECT_TRUE(here_.collect(all.size()) == all) << "way " << static_cast<int>(path);
    here_.turn_until([&] { return queue.idle(); });
    for (Answer& answer : answers) EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kSent));
    EXPECT_EQ(here_.pool().used_bytes(), 0u);
    // Which way kAuto goes depends on the page cache: the scripted tests below look at that.
    if (path == SendPath::kCopy) {
      EXPECT_EQ(queue.counters().sendfile_bytes, 0u);
    }
    if (path == SendPath::kSplice) {
      EXPECT_EQ(queue.counters().sendfile_bytes + queue.counters().read_bytes, 0u);
      EXPECT_GT(queue.counters().splice_bytes, 900'000u);
    }
    if (path == SendPath::kSendfile) {
      EXPECT_EQ(queue.counters().read_bytes, 0u);
    }
  }
}

TEST_P(SocketTest, ASlowReaderGetsEverything) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  std::string data = pattern(3'000'000, 5);
  FileFd file = here_.make_file(data);
  Answer answer("header");
  queue.push(as_bytes(answer.bytes));
  queue.push(file, 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  for (int i = 0; i < 20; ++i) here_.loop().run_turn(false);
  EXPECT_TRUE(answer.ends.empty()) << "3 MB cannot fit the socket";
  EXPECT_GT(queue.queued_bytes(), 0u);
  std::string got;
  std::thread reader([&] { got = here_.client().receive(data.size() + 6); });
  here_.turn_until([&] { return queue.idle(); });
  reader.join();
  EXPECT_TRUE(got == "header" + data);
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kSent));
}

TEST_P(SocketTest, AnEmptyReplyEndsInOrder) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  Answer first("first"), empty(""), last("last");
  queue.push(as_bytes(first.bytes));
  queue.end_reply(first.reply);
  queue.push(as_bytes(empty.bytes));
  queue.end_reply(empty.reply);
  queue.flush();
  EXPECT_EQ(here_.collect(5), "first");
  here_.turn_until([&] { return queue.idle(); });
  EXPECT_THAT(empty.ends, ElementsAre(SendEnd::kSent));
  queue.end_reply(last.reply);
  queue.flush();
  EXPECT_THAT(last.ends, ElementsAre(SendEnd::kSent));
}

TEST_P(SocketTest, AnEndMayPushAndFlush) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  Answer first("first"), second("second");
  static Answer* next;
  next = &second;
  first.queue = &queue;
  first.then = [](Answer& self) {
    self.queue->push(as_bytes(next->bytes));
    self.queue->end_reply(next->reply);
    self.queue->flush();
  };
  queue.push(as_bytes(first.bytes));
  queue.end_reply(first.reply);
  queue.flush();
  EXPECT_EQ(here_.collect(11), "firstsecond");
  here_.turn_until([&] { return queue.idle(); });
  EXPECT_THAT(second.ends, ElementsAre(SendEnd::kSent));
}

TEST_P(SocketTest, OneOfACrowdLeavesWithTheNextPoll) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  Answer first("first"), second("second");
  here_.make_crowd();
  for (Answer* answer : {&first, &second}) {
    queue.push(as_bytes(answer->bytes));
    queue.end_reply(answer->reply);
    queue.flush();
  }
  EXPECT_EQ(here_.client().take(11), "");
  EXPECT_TRUE(first.ends.empty());
  EXPECT_FALSE(queue.idle());
  EXPECT_EQ(here_.collect(11), "firstsecond");
  here_.turn_until([&] { return queue.idle(); });
  for (Answer* answer : {&first, &second}) EXPECT_THAT(answer->ends, ElementsAre(SendEnd::kSent));
  EXPECT_EQ(queue.counters().sent_bytes(), 11u);
}

TEST_P(SocketTest, AnEndInACrowdMayFlushOrAbort) {
  using Then = void (*)(Answer&);
  for (Then then : {+[](Answer& it) { it.queue->flush(); }, +[](Answer& it) { it.queue->abort(); }}) {
    SendQueue& queue = here_.open(SendPath::kAuto);
    Answer first("first"), second("second");
    first.queue = &queue;
    first.then = then;
    for (Answer* answer : {&first, &second}) {
      queue.push(as_bytes(answer->bytes));
      queue.end_reply(answer->reply);
    }
    here_.make_crowd();
    queue.flush();
    here_.turn_until([&] { return queue.idle(); });
    EXPECT_EQ(here_.collect(11), "firstsecond");
    EXPECT_EQ(queue.counters().sent_bytes(), 11u);
    EXPECT_THAT(second.ends, ElementsAre(SendEnd::kSent));
  }
}

class CrowdTest : public SocketTest {
 protected:
  // Answers, each as one of a crowd, until one finds the socket full.
  void SetUp() override {
    SendQueue& queue = here_.open(SendPath::kAuto);
    while (queue.idle()) {
      Answer& answer = answers_.emplace_back(pattern(30'000, static_cast<uint32_t>(answers_.size())));
      all_ += answer.bytes;
      queue.push(as_bytes(answer.bytes));
      queue.end_reply(answer.reply);
      here_.make_crowd();
      queue.flush();
      for (int turn = 0; turn < 4; ++turn) here_.loop().run_turn(false);
    }
  }

  std::deque<Answer> answers_;
  std::string all_;
};

INSTANTIATE_TEST_SUITE_P(Every, CrowdTest, testing::ValuesIn(test::kBackends), test::name_of);

TEST_P(CrowdTest, AFullSocketGetsTheRestLater) {
  EXPECT_TRUE(here_.collect(all_.size()) == all_);
  here_.turn_until([&] { return here_.queue().idle(); });
  for (Answer& answer : answers_) EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kSent));
}

TEST_P(CrowdTest, AnAbortEndsWhatWaitsForAFullSocket) {
  here_.io().shutdown(here_.socket());
  here_.queue().abort();
  here_.turn_until([&] { return here_.queue().idle(); });
  EXPECT_THAT(answers_.back().ends, ElementsAre(SendEnd::kDropped));
}

TEST_P(SocketTest, APeerThatResetsIsThePeersFault) {
  for (bool with_file : {false, true}) {
    Harness here(GetParam().make());
    SendQueue& queue = here.open(SendPath::kSendfile);
    std::string data = pattern(2'000'000, 5);
    FileFd file = here.make_file(data);
    Answer first("a"), second("b"), third("c");
    if (with_file)
      queue.push(file, 0, data.size());
    else
      queue.push(as_bytes(data));
    queue.end_reply(first.reply);
    queue.push(as_bytes(second.bytes));
    queue.end_reply(second.reply);
    queue.flush();
    for (int i = 0; i < 5; ++i) here.loop().run_turn(false);
    here.client().reset();
    here.turn_until([&] { return queue.idle(); });
    EXPECT_THAT(first.ends, ElementsAre(SendEnd::kPeerFailed));
    EXPECT_THAT(second.ends, ElementsAre(SendEnd::kDropped));
    EXPECT_TRUE(queue.failed());
    queue.push(as_bytes(third.bytes));
    queue.end_reply(third.reply);
    EXPECT_THAT(third.ends, ElementsAre(SendEnd::kDropped));
    EXPECT_EQ(here.pool().used_bytes(), 0u);
  }
}

TEST_P(SocketTest, AFileThatEndsTooSoonIsTheDisksFault) {
  for (SendPath path : {SendPath::kAuto, SendPath::kSendfile, SendPath::kSplice, SendPath::kCopy}) {
    Harness here(GetParam().make());
    SendQueue& queue = here.open(path);
    FileFd file = here.make_file("0123456789");
    Answer answer("head");
    queue.push(as_bytes(answer.bytes));
    queue.push(file, 5, 10);
    queue.end_reply(answer.reply);
    queue.flush();
    here.turn_until([&] { return queue.idle(); });
    EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDiskFailed));
  }
}

TEST_P(SocketTest, AbortEndsEverythingOnceTheKernelLetsGo) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  std::string data = pattern(2'000'000, 5);
  Answer first("a"), second("b");
  queue.push(as_bytes(data));
  queue.end_reply(first.reply);
  queue.push(as_bytes(second.bytes));
  queue.end_reply(second.reply);
  queue.flush();
  here_.loop().run_turn(false);
  for (int i = 0; i < 5; ++i) here_.loop().run_turn(false);
  here_.io().shutdown(here_.socket());
  queue.abort();
  here_.turn_until([&] { return queue.idle(); });
  EXPECT_EQ(first.ends.size(), 1u);
  EXPECT_NE(first.ends[0], SendEnd::kSent);
  EXPECT_THAT(second.ends, ElementsAre(SendEnd::kDropped));
}

TEST_P(SocketTest, AbortOfAnIdleQueueTellsAtOnce) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  Answer answer("a");
  queue.push(as_bytes(answer.bytes));
  queue.end_reply(answer.reply);
  queue.abort();
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDropped));
  EXPECT_TRUE(queue.idle());
}

TEST_P(SocketTest, AbortInsideAnEnd) {
  SendQueue& queue = here_.open(SendPath::kAuto);
  Answer first("first"), second(std::string(2'000'000, 'x'));  // more than the kernel takes at once
  first.queue = &queue;
  first.then = [](Answer& self) { self.queue->abort(); };
  for (Answer* answer : {&first, &second}) {
    queue.push(as_bytes(answer->bytes));
    queue.end_reply(answer->reply);
  }
  queue.flush();
  here_.turn_until([&] { return queue.idle(); });
  EXPECT_THAT(first.ends, ElementsAre(SendEnd::kSent));
  EXPECT_THAT(second.ends, ElementsAre(SendEnd::kDropped));
}

// ---------------------------------------------------------------- chosen answers of the kernel

class ScriptedIo final : public test::TestIo {
 public:
  bool cached(FileFd, uint64_t, size_t) override { return is_cached; }
  int64_t try_sendfile(SocketFd socket, FileFd file, uint64_t position, size_t length) override {
    ++sendfiles;
    if (sendfile_error != 0) return sendfile_error;
    return TestIo::try_sendfile(socket, file, position, std::min(length, sendfile_most));
  }
  int64_t try_send(SocketFd socket, const iovec* pieces, int count, bool more) override {
    more_flags.push_back(more);
    return TestIo::try_send(socket, pieces, count, more);
  }
  int64_t try_read(FileFd file, MutableBytes into, uint64_t position) override {
    ++inline_reads;
    return is_cached ? TestIo::try_read(file, into, position) : -EAGAIN;
  }
  void read(FileFd file, uint64_t position, ReadOp& op) override {
    ++(op.into.size() == 1 ? warming_reads : reads);
    if (op.into.size() == 1 && warming_helps) is_cached = true;
    TestIo::read(break_reads ? -1 : file, position, op);
  }
  // The default calls read_ahead() and read(), which are scripted.
  void read_with(FileRange around, uint64_t position, ReadOp& op) override { Io::read_with(around, position, op); }
  void read_ahead(FileFd, uint64_t position, uint64_t length) override { asked_ahead.push_back({position, length}); }
  std::optional<Pipe> borrow_pipe() override { return has_pipes ? TestIo::borrow_pipe() : std::nullopt; }
  void give_back(const Pipe& pipe, bool empty) override {
    (empty ? pipes_given_back_empty : pipes_given_back_full)++;
    TestIo::give_back(pipe, empty);
  }
  void cork(SocketFd, bool on) override { corks.push_back(on); }
  void limit_unsent(SocketFd socket, uint32_t bytes) override { unsent_limits[socket] = bytes; }
  std::map<SocketFd, uint32_t> unsent_limits;
  bool is_cached = true;
  bool break_reads = false;
  bool warming_helps = false;
  int warming_reads = 0;
  std::vector<std::pair<uint64_t, uint64_t>> asked_ahead;
  bool has_pipes = true;
  int pipes_given_back_empty = 0, pipes_given_back_full = 0;
  int64_t sendfile_error = 0;
  size_t sendfile_most = SIZE_MAX;
  int sendfiles = 0, inline_reads = 0, reads = 0;
  std::vector<bool> more_flags, corks;
};

struct ScriptedSocketTest : testing::Test {
  ScriptedSocketTest() : script(new ScriptedIo), here(std::unique_ptr<Io>(script)) {}

  // One reply: "head", then 300,000 bytes of a file.
  void send_one(SendPath path, size_t buffer_limit = 1 << 20) {
    SendQueue& queue = here.open(path, buffer_limit);
    data = pattern(300'000, 3);
    file = here.make_file(data);
    queue.push(as_bytes(answer.bytes));
    queue.push(file, 0, data.size());
    queue.end_reply(answer.reply);
    queue.flush();
  }

  ScriptedIo* script;
  Harness here;
  std::string data;
  FileFd file = -1;
  Answer answer{"head"};
};

TEST(UnsentLimit, IsLiftedForSoManyOfThoseThatRead) {
  ScriptedIo io;
  UnlimitedPlaces places{.free = 1};
  auto first = std::make_unique<UnsentLimit>(io, 1, places);
  UnsentLimit second(io, 2, places);
  first->on_full(io, 1, UnsentLimit::kReadsAfter - 1);
  EXPECT_EQ(io.unsent_limits.at(1), UnsentLimit::kBytes);
  first->on_full(io, 1, UnsentLimit::kReadsAfter);
  second.on_full(io, 2, UnsentLimit::kReadsAfter);
  EXPECT_EQ(io.unsent_limits.at(1), 0u);
  EXPECT_EQ(io.unsent_limits.at(2), UnsentLimit::kBytes);
  first.reset();
  second.on_full(io, 2, UnsentLimit::kReadsAfter);
  EXPECT_EQ(io.unsent_limits.at(2), 0u);
}

TEST_F(ScriptedSocketTest, CachedGoesBySendfileBehindAHeldBackHeader) {
  send_one(SendPath::kAuto);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  EXPECT_EQ(script->reads, 0);
  EXPECT_GT(script->sendfiles, 0);
  EXPECT_THAT(script->more_flags, ElementsAre(true));
}

TEST_F(ScriptedSocketTest, SmallRangesGoOutWithTheBytesAroundThem) {
  SendQueue& queue = here.open(SendPath::kAuto);
  data = pattern(40'000, 3);
  file = here.make_file(data);
  queue.push(as_bytes(answer.bytes));
  queue.push(file, 100, 5'000);
  queue.push(as_bytes(answer.bytes));
  queue.push(file, 9'000, 16'384);
  queue.push(file, 0, 1);
  queue.push(as_bytes(answer.bytes));
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kSent)) << "in one turn";
  EXPECT_THAT(script->more_flags, ElementsAre(false));
  EXPECT_EQ(script->sendfiles, 0);
  EXPECT_EQ(script->inline_reads, 3);
  EXPECT_EQ(queue.counters().copied_bytes, 5'000u + 16'384 + 1);
  EXPECT_EQ(here.pool().used_bytes(), 0u);
  std::string all = "head" + data.substr(100, 5'000) + "head" + data.substr(9'000, 16'384) +
                    data.substr(0, 1) + "head";
  EXPECT_EQ(here.collect(all.size()), all);
}

TEST_F(ScriptedSocketTest, ManyTinyRangesTakeSeveralIterations) {
  SendQueue& queue = here.open(SendPath::kAuto);
  data = pattern(2'000, 3);
  file = here.make_file(data);
  for (size_t position = 0; position < data.size(); ++position) queue.push(file, position, 1);
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_EQ(script->inline_reads, 256);
  EXPECT_EQ(here.collect(data.size()), data);
}

TEST_F(ScriptedSocketTest, ARangeLeavesWithWhatFollowsItAndNothingStaysCorked) {
  SendQueue& queue = here.open(SendPath::kAuto);
  data = pattern(3'000'000, 3);
  file = here.make_file(data);
  queue.push(file, 0, 20'000);
  queue.push(as_bytes(answer.bytes));
  queue.flush();
  EXPECT_THAT(script->corks, ElementsAre(true, false));
  EXPECT_EQ(here.collect(20'004), data.substr(0, 20'000) + "head");

  queue.push(file, 0, data.size());
  queue.flush();
  EXPECT_FALSE(queue.idle());
  EXPECT_THAT(script->corks, ElementsAre(true, false, true, false)) << "while the socket is full";
  EXPECT_EQ(here.collect(data.size()), data);
  here.turn_until([&] { return queue.idle(); });
  EXPECT_FALSE(script->corks.back()) << "after a range that nothing follows";
}

TEST_F(ScriptedSocketTest, MoreThanTheScratchHoldsGoesInSeveralSends) {
  SendQueue& queue = here.open(SendPath::kAuto);
  data = pattern(16'384, 3);
  file = here.make_file(data);
  std::string all;
  for (int i = 0; i < 6; ++i) {
    queue.push(as_bytes(answer.bytes));
    queue.push(file, 0, data.size());
    all += "head" + data;
  }
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_EQ(here.collect(all.size()), all);
  here.turn_until([&] { return queue.idle(); });
  EXPECT_EQ(queue.counters().copied_bytes, 6 * data.size());
}

TEST_F(ScriptedSocketTest, ASmallRangeThatIsNotCachedIsReadOffTheShardsPath) {
  script->is_cached = false;
  SendQueue& queue = here.open(SendPath::kAuto);
  data = pattern(5'000, 3);
  queue.push(as_bytes(answer.bytes));
  queue.push(here.make_file(data), 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_EQ(here.collect(5'004), "head" + data);
  here.turn_until([&] { return queue.idle(); });
  EXPECT_EQ(script->reads, 1);
  EXPECT_EQ(queue.counters().copied_bytes, 0u);
}

TEST_F(ScriptedSocketTest, NotCachedIsReadOffTheShardsPath) {
  script->is_cached = false;
  send_one(SendPath::kAuto);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_EQ(script->sendfiles, 0);
  EXPECT_EQ(script->warming_reads, 1);  // in vain, and not again
  EXPECT_EQ(script->reads, 3);
  EXPECT_EQ(here.pool().used_bytes(), 0u);
}

TEST_F(ScriptedSocketTest, ALargeRangeThatIsNotCachedIsReadAheadAndSentByFile) {
  script->is_cached = false;
  script->warming_helps = true;
  send_one(SendPath::kAuto);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_EQ(script->warming_reads, 1);
  EXPECT_EQ(script->reads, 0);
  EXPECT_EQ(here.queue().counters().sendfile_bytes, 300'000u);
  // The range and a step more; then what lies ahead is found cached.
  EXPECT_EQ(script->asked_ahead, (std::vector<std::pair<uint64_t, uint64_t>>{{0, 300'000}, {300'000, 1 << 20}}));
}

TEST_F(ScriptedSocketTest, ADiskThatCannotReadAheadFails) {
  script->is_cached = false;
  script->break_reads = true;
  send_one(SendPath::kAuto);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDiskFailed));
  EXPECT_EQ(script->warming_reads, 1);
  EXPECT_EQ(here.queue().counters().read_bytes, 0u);
}

TEST_F(ScriptedSocketTest, SendfileOnlyDoesNotAsk) {
  script->is_cached = false;
  send_one(SendPath::kSendfile);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  EXPECT_EQ(script->reads, 0);
}

TEST_F(ScriptedSocketTest, SpliceIsReadAndSentWhileNoPipeIsFree) {
  script->has_pipes = false;
  send_one(SendPath::kSplice);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  EXPECT_EQ(here.queue().counters().splice_bytes, 0u);
  EXPECT_EQ(here.queue().counters().read_bytes, 300'000u);
}

TEST_F(ScriptedSocketTest, PipesAreGivenBackAsTheyAre) {
  send_one(SendPath::kSplice);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_GT(script->pipes_given_back_empty, 0);
  EXPECT_EQ(script->pipes_given_back_full, 0);
  Answer second("head");
  FileFd large = here.make_file(pattern(8'000'000, 9));  // more than the socket takes
  here.queue().push(large, 0, 8'000'000);
  here.queue().end_reply(second.reply);
  here.queue().flush();
  for (int i = 0; i < 200; ++i) here.loop().run_turn(false);
  here.io().shutdown(here.socket());
  here.queue().abort();
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_EQ(second.ends.size(), 1u);
  EXPECT_EQ(script->pipes_given_back_full, 1);
}

TEST_F(ScriptedSocketTest, AReadErrorIsTheDisksFault) {
  script->is_cached = false;
  script->break_reads = true;
  send_one(SendPath::kAuto);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDiskFailed));
}

TEST_F(ScriptedSocketTest, ASendfileErrorIsTheDisksWhenTheRangeCannotBeRead) {
  script->sendfile_error = -EIO;
  script->break_reads = true;
  send_one(SendPath::kAuto);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDiskFailed));
  EXPECT_EQ(script->reads, 1);
}

TEST_F(ScriptedSocketTest, ASendfileErrorIsThePeersWhenTheRangeCanBeRead) {
  script->sendfile_error = -ECONNRESET;
  send_one(SendPath::kAuto);
  here.turn_until([&] { return here.queue().idle(); });
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kPeerFailed));
  EXPECT_EQ(script->reads, 1);
  EXPECT_EQ(here.pool().used_bytes(), 0u);
}

TEST_F(ScriptedSocketTest, AFileThatAWorkerHasLockedIsReadOffTheShard) {
  script->sendfile_error = -EBUSY;
  send_one(SendPath::kAuto);
  EXPECT_EQ(here.collect(300'004), "head" + data);
  EXPECT_GT(script->reads, 0);
}

TEST_F(ScriptedSocketTest, ShortSendfilesGoOn) {
  script->sendfile_most = 7'777;
  send_one(SendPath::kAuto);
  EXPECT_EQ(here.collect(300'004), "head" + data);
}

TEST_F(ScriptedSocketTest, ATurnSendsAtMostItsQuota) {
  BufferPool pool(here.loop(), 1 << 20, 0);
  SendOptions options;
  SendTurns turns(here.loop());
  options.buffers = &pool;
  options.turns = &turns;
  options.turn_quota = 10'000;
  DirectSender queue(here.loop(), DirectSocket::without_tls(here.socket()), options);
  data = pattern(50'000, 3);
  queue.push(here.make_file(data), 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_EQ(queue.queued_bytes(), 40'000u);
  EXPECT_FALSE(queue.idle());
  here.loop().run_turn(false);
  EXPECT_EQ(queue.queued_bytes(), 30'000u);
  EXPECT_EQ(here.collect(50'000), data);
  here.turn_until([&] { return queue.idle(); });
}

// What comes through a buffer is a part of the turn's bytes too, and waits when there are none.
TEST_F(ScriptedSocketTest, ABufferTakesFromTheTurn) {
  BufferPool pool(here.loop(), 1 << 20, 0);
  SendOptions options;
  static SendTurns* turns;
  SendTurns its_turns(here.loop(), 1 << 20);
  turns = &its_turns;
  options.path = SendPath::kCopy;
  options.buffers = &pool;
  options.turns = turns;
  DirectSender queue(here.loop(), DirectSocket::without_tls(here.socket()), options);
  static size_t left;
  answer.then = [](Answer&) { left = turns->share(SIZE_MAX, SIZE_MAX, SendCost::kPlain); };
  data = pattern(40'000, 3);
  queue.push(here.make_file(data), 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_EQ(here.collect(40'000), data);
  here.turn_until([&] { return queue.idle(); });
  EXPECT_EQ(left, (size_t{1} << 20) - 40'000);
}

TEST_F(ScriptedSocketTest, WaitsForABufferWhenThePoolIsExhausted) {
  script->is_cached = false;
  SendQueue& queue = here.open(SendPath::kAuto, 128 * 1024);
  auto taken = here.pool().acquire(128 * 1024);
  ASSERT_TRUE(taken);
  data = pattern(300'000, 3);
  queue.push(here.make_file(data), 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  for (int i = 0; i < 5; ++i) here.loop().run_turn(false);
  EXPECT_EQ(script->reads, 0);
  EXPECT_FALSE(queue.idle());
  taken->reset();
  EXPECT_EQ(here.collect(300'000), data);
  here.turn_until([&] { return queue.idle(); });
}

// It may be full for ever, and others need the buffer: what was in it is read again.
TEST_F(ScriptedSocketTest, AFullSocketGivesBackABufferThatOthersMayNeed) {
  SendQueue& queue = here.open(SendPath::kCopy, 128 * 1024);
  data = pattern(3'000'000, 3);
  queue.push(here.make_file(data), 0, data.size());
  queue.end_reply(answer.reply);
  queue.flush();
  EXPECT_GT(here.pool().used_bytes(), 0u);
  here.turn_until([&] { return here.pool().used_bytes() == 0; });
  EXPECT_GT(queue.queued_bytes(), 0u) << "3 MB cannot fit the socket";
  EXPECT_TRUE(here.collect(data.size()) == data);
  here.turn_until([&] { return queue.idle(); });
}

TEST_F(ScriptedSocketTest, AbortLeavesTheLineForABuffer) {
  script->is_cached = false;
  SendQueue& queue = here.open(SendPath::kAuto, 128 * 1024);
  auto taken = here.pool().acquire(128 * 1024);
  queue.push(here.make_file("0123456789"), 0, 10);
  queue.end_reply(answer.reply);
  queue.flush();
  queue.abort();
  EXPECT_TRUE(queue.idle());
  EXPECT_THAT(answer.ends, ElementsAre(SendEnd::kDropped));
}

TEST_F(ScriptedSocketTest, SmallRepliesShareASend) {
  SendQueue& queue = here.open(SendPath::kAuto);
  Answer second("second");
  for (Answer* one : {&answer, &second}) {
    queue.push(as_bytes(one->bytes));
    queue.end_reply(one->reply);
  }
  queue.flush();
  EXPECT_EQ(here.collect(10), "headsecond");
  EXPECT_THAT(script->more_flags, ElementsAre(false));
}

}  // namespace
}  // namespace pelton::socket_test
