// TLS connections over real sockets and every Io: an OpenSSL client in its own thread against a TlsStream.

#include "reactor/tls/tls_stream.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

#include "tests/unit/reactor/backends.h"
#include "tests/unit/reactor/temp_dir.h"
#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::tls_stream_test {
namespace {

using testing::HasSubstr;

constexpr uint64_t kSecond = 1'000'000'000;
// Few, so that keys change in the middle of every large answer.
constexpr uint64_t kRecordsPerKey = 10;

std::string pattern(size_t size, uint32_t seed) {
  std::string text(size, '\0');
  for (char& c : text) c = static_cast<char>((seed = seed * 1664525 + 1013904223) >> 24);
  return text;
}

struct Suite {
  const char* name;
  int version;
  const char* cipher;
};
constexpr Suite kSuites[] = {
    {"Tls13Aes128", TLS1_3_VERSION, "TLS_AES_128_GCM_SHA256"},
    {"Tls13Aes256", TLS1_3_VERSION, "TLS_AES_256_GCM_SHA384"},
    {"Tls13ChaCha20", TLS1_3_VERSION, "TLS_CHACHA20_POLY1305_SHA256"},
    {"Tls12Aes128", TLS1_2_VERSION, "ECDHE-ECDSA-AES128-GCM-SHA256"},
    {"Tls12Aes256", TLS1_2_VERSION, "ECDHE-ECDSA-AES256-GCM-SHA384"},
    {"Tls12ChaCha20", TLS1_2_VERSION, "ECDHE-ECDSA-CHACHA20-POLY1305"},
};

// A blocking client: OpenSSL's own, on the socket of a test::Client.
class TlsClient {
 public:
  TlsClient(int fd, const Suite& suite) : context_(SSL_CTX_new(TLS_client_method())) {
    SSL_CTX_set_min_proto_version(context_.get(), suite.version);
    SSL_CTX_set_max_proto_version(context_.get(), suite.version);
    int known = suite.version == TLS1_3_VERSION ? SSL_CTX_set_ciphersuites(context_.get(), suite.cipher)
                                                : SSL_CTX_set_cipher_list(context_.get(), suite.cipher);
    CHECK(known == 1, "a cipher");
    ssl_.reset(SSL_new(context_.get()));
    SSL_set_fd(ssl_.get(), fd);
  }
  bool connect() { return SSL_connect(ssl_.get()) == 1; }
  void send(std::string_view text) {
    CHECK(SSL_write(ssl_.get(), text.data(), static_cast<int>(text.size())) == static_cast<int>(text.size()), "sent");
  }
  // In reads of `piece` bytes; fewer than `count` when the other end finishes or fails: see error().
  std::string receive(size_t count, size_t piece = 16384) {
    std::string text(count, '\0');
    size_t have = 0;
    while (have < count) {
      size_t got = 0;
      int result = SSL_read_ex(ssl_.get(), text.data() + have, std::min(piece, count - have), &got);
      if (result != 1) {
        error_ = SSL_get_error(ssl_.get(), result);
        break;
      }
      have += got;
    }
    text.resize(have);
    return text;
  }
  void count_key_updates(int& received) {
    SSL_set_msg_callback_arg(ssl(), &received);
    SSL_set_msg_callback(ssl(), [](int written, int, int type, const void* data, size_t, SSL*, void* count) {
      bool change = type == SSL3_RT_HANDSHAKE && *static_cast<const uint8_t*>(data) == SSL3_MT_KEY_UPDATE;
      if (written == 0 && change) ++*static_cast<int*>(count);
    });
  }
  int error() const { return error_; }
  SSL* ssl() { return ssl_.get(); }

 private:
  std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context_;
  std::unique_ptr<SSL, FreeWith<SSL_free>> ssl_;
  int error_ = SSL_ERROR_NONE;
};

void PrintTo(const Suite& suite, std::ostream* out) { *out << suite.name; }

struct Answer {
  explicit Answer(std::string text) : bytes(std::move(text)) {}
  void on_end(SendEnd how) { end = how; }
  std::string bytes;
  std::optional<SendEnd> end;
  SendReply reply = SendReply::bind<&Answer::on_end>(this);
};

// The broker's end: a loop, an accepted socket and its stream.
class Server {
 public:
  Server(std::unique_ptr<Io> io, const test::Identity& identity, bool kernel_offload = false)
      : io_(std::move(io)), loop_(*io_), line_(loop_) {
    SocketFd listener = io_->listen({"127.0.0.1", 0}, 16).value();
    test::Results accepted;
    AcceptOp op(accepted.completion());
    io_->accept(listener, op);
    client_ = std::make_unique<test::Client>(io_->local_address(listener)->port);
    turn_until([&] { return !accepted.empty(); });
    socket_ = accepted.last();
    io_->set_buffer_sizes(socket_, 64 * 1024, 0);  // full soon
    io_->stop_accept(op);
    turn_until([&] { return accepted.last() == -ECANCELED; });
    io_->close(listener);
    options_.buffers = &pool_;
    options_.turns = &turns_;
    TlsSettings settings = test::settings_of(identity);
    settings.kernel_offload = kernel_offload;
    context_ = TlsContext::make(std::move(settings)).value();
    auto session = std::make_unique<TlsSession>(context_, socket_, true, kRecordsPerKey);
    stream_ = std::make_unique<TlsStream>(loop_, socket_, std::move(session), options_);
  }
  ~Server() {
    io_->shutdown(socket_);
    if (handshaken_) stream_->sender().abort();
    turn_until([&] { return !receive_.done.pending() && (!handshaken_ || stream_->sender().idle()); });
    stream_.reset();
    turn_until([&] { return line_.idle(); });
    io_->close(socket_);
    for (FileFd file : files_) io_->close(file);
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

  // Its result.
  int32_t handshake() {
    test::Results results;
    Completion done = results.completion();
    stream_->handshake(line_, done);
    turn_until([&] { return !results.empty(); });
    handshaken_ = results.last() == 0;
    return results.last();
  }
  // One receive's plain bytes; `result_` tells how it ended.
  std::string receive(size_t room = 0) {
    std::string text(room, '\0');
    receive_.into = {reinterpret_cast<uint8_t*>(text.data()), room};
    received_.list.clear();
    stream_->recv(receive_);
    turn_until([&] { return !received_.empty(); });
    int32_t result = received_.last();
    if (result <= 0) return "";
    if (room > 0) return text.substr(0, static_cast<size_t>(result));
    std::string leased(reinterpret_cast<char*>(receive_.lease.data), static_cast<size_t>(result));
    io_->release(receive_.lease);
    return leased;
  }
  int32_t result() const { return received_.last(); }

  FileFd make_file(const std::string& text) {
    FileFd fd = io_->files().open(dir_ / std::to_string(files_.size()), OpenMode::kCreate).value();
    iovec piece{const_cast<char*>(text.data()), text.size()};
    CHECK(io_->files().pwritev(fd, &piece, 1, 0).has_value());
    files_.push_back(fd);
    return fd;
  }

  Io& io() { return *io_; }
  Loop& loop() { return loop_; }
  test::Client& client() { return *client_; }
  TlsStream& stream() { return *stream_; }
  SendQueue& sender() { return stream_->sender(); }
  BufferPool& pool() { return pool_; }
  // The same connection on another stream, as after a move to another shard.
  void move() {
    CHECK(stream_->can_move());
    std::unique_ptr<TlsSession> session = stream_->take_tls();
    stream_ = std::make_unique<TlsStream>(loop_, socket_, std::move(session), options_);
  }

 private:
  test::TempDir dir_;
  std::unique_ptr<Io> io_;
  Loop loop_;
  BufferPool pool_{loop_, 1 << 20, 1 << 20};
  SendTurns turns_{loop_};
  SendOptions options_;
  HandshakeLine line_;
  std::unique_ptr<test::Client> client_;
  std::shared_ptr<const TlsContext> context_;
  SocketFd socket_ = -1;
  std::unique_ptr<TlsStream> stream_;
  bool handshaken_ = false;
  test::Results received_;
  RecvOp receive_{received_.completion()};
  std::vector<FileFd> files_;
};

class TlsStreamTest : public testing::TestWithParam<std::tuple<test::Backend, Suite>> {
 public:
  static std::string name_of(const testing::TestParamInfo<ParamType>& each) {
    return std::string(std::get<0>(each.param).name) + std::get<1>(each.param).name;
  }

 protected:
  explicit TlsStreamTest(bool kernel_offload = false)
      : server_(std::get<0>(GetParam()).make(), identity(), kernel_offload) {}
  static const test::Identity& identity() {
    static const test::Identity made = test::make_identity("broker");
    return made;
  }
  void connect() {
    std::thread peer([&] { connected_ = client_.connect(); });
    EXPECT_EQ(server_.handshake(), 0) << server_.stream().session().failure();
    peer.join();
    ASSERT_TRUE(connected_);
  }

  Server server_;
  TlsClient client_{server_.client().fd(), std::get<1>(GetParam())};
  bool connected_ = false;
};

INSTANTIATE_TEST_SUITE_P(Every, TlsStreamTest,
                         testing::Combine(testing::ValuesIn(test::kBackends), testing::ValuesIn(kSuites)),
                         TlsStreamTest::name_of);

TEST_P(TlsStreamTest, BytesArriveWholeInReceivesOfAnySize) {
  connect();
  std::string sent = pattern(300'000, 1);
  std::thread peer([&] {
    for (size_t at = 0, piece = 1; at < sent.size(); at += piece, piece = piece * 3 + 1)
      client_.send(std::string_view(sent).substr(at, piece));
  });
  std::string got;
  for (size_t room : {0, 1, 5, 100, 20'000}) got += server_.receive(room);
  while (got.size() < sent.size()) got += server_.receive(got.size() % 3 == 0 ? 0 : 7'777);
  peer.join();
  EXPECT_TRUE(got == sent);
}

TEST_P(TlsStreamTest, AnswersOfMemoryAndFilesArriveWholeAtASlowReader) {
  connect();
  std::string data = pattern(3'000'000, 2);
  FileFd file = server_.make_file(data);
  std::string expected;
  std::vector<std::unique_ptr<Answer>> answers;
  for (size_t size : {0, 1, 100, 16'384, 70'000, 1'000'000}) {
    answers.push_back(std::make_unique<Answer>("head" + std::string(size % 1'000, 'x')));
    const std::string& head = answers.back()->bytes;
    server_.sender().push(as_bytes(head));
    server_.sender().push(file, size, size * 2);
    server_.sender().end_reply(answers.back()->reply);
    expected += head + data.substr(size, size * 2);
  }
  std::string got;
  std::thread peer([&] { got = client_.receive(expected.size(), 5'000); });
  server_.sender().flush();
  server_.turn_until([&] { return server_.sender().idle(); });
  peer.join();
  EXPECT_TRUE(got == expected);
  for (const auto& each : answers) EXPECT_EQ(each->end, SendEnd::kSent);
  EXPECT_EQ(server_.pool().used_bytes(), 0u);
}

TEST_P(TlsStreamTest, ItsEndIsToldBothWays) {
  connect();
  Answer answer("answer");
  server_.sender().push(as_bytes(answer.bytes));
  server_.sender().end_reply(answer.reply);
  server_.sender().flush();
  server_.stream().finish();
  EXPECT_EQ(client_.receive(7), "answer");
  EXPECT_EQ(client_.error(), SSL_ERROR_ZERO_RETURN);
  SSL_shutdown(client_.ssl());
  EXPECT_EQ(server_.receive(), "");
  EXPECT_EQ(server_.result(), 0);
}

TEST_P(TlsStreamTest, MovesToAnotherStreamBetweenRequests) {
  connect();
  client_.send("one");
  EXPECT_EQ(server_.receive(), "one");
  server_.move();
  client_.send("two");
  EXPECT_EQ(server_.receive(), "two");
  Answer answer("three");
  server_.sender().push(as_bytes(answer.bytes));
  server_.sender().end_reply(answer.reply);
  server_.sender().flush();
  EXPECT_EQ(client_.receive(5), "three");
}

// In user space new keys come with the next bytes, whoever asked for them; TLS 1.2 has none.
TEST_P(TlsStreamTest, NewKeysInTheMiddleOfAnAnswer) {
  connect();
  if (std::get<1>(GetParam()).version != TLS1_3_VERSION) return;
  Answer answer(pattern(2'000'000, 3));
  server_.sender().push(as_bytes(answer.bytes));
  server_.sender().end_reply(answer.reply);
  std::string got;
  std::thread peer([&] {
    got = client_.receive(300'000);
    for (int asks : {SSL_KEY_UPDATE_REQUESTED, SSL_KEY_UPDATE_NOT_REQUESTED}) {
      SSL_key_update(client_.ssl(), asks);
      client_.send("more");
      got += client_.receive(300'000);
    }
    got += client_.receive(answer.bytes.size() - got.size());
  });
  server_.sender().flush();
  EXPECT_EQ(server_.receive(4), "more");
  EXPECT_EQ(server_.receive(4), "more");
  server_.turn_until([&] { return server_.sender().idle(); });
  peer.join();
  EXPECT_TRUE(got == answer.bytes);
}

TEST_P(TlsStreamTest, KeysThatAreUsedUpAreChanged) {
  connect();
  int changes = 0;
  client_.count_key_updates(changes);
  Answer answer(pattern((kRecordsPerKey + 1) * TlsSession::kRecordBytes, 4));
  server_.sender().push(as_bytes(answer.bytes));
  server_.sender().end_reply(answer.reply);
  std::string got;
  std::thread peer([&] { got = client_.receive(answer.bytes.size()); });
  server_.sender().flush();
  server_.turn_until([&] { return server_.sender().idle(); });
  peer.join();
  EXPECT_TRUE(got == answer.bytes);
  EXPECT_EQ(changes, std::get<1>(GetParam()).version == TLS1_3_VERSION ? 1 : 0);
}

class KernelTlsTest : public TlsStreamTest {
 protected:
  KernelTlsTest() : TlsStreamTest(/*kernel_offload=*/true) {}
  static bool can_change_keys() {
    std::ifstream file("/proc/net/tls_stat");
    return std::string(std::istreambuf_iterator<char>(file), {}).contains("TlsTxRekeyOk") &&
           OpenSSL_version_num() >= 0x30500000 && std::get<1>(GetParam()).version == TLS1_3_VERSION;
  }
};

INSTANTIATE_TEST_SUITE_P(Every, KernelTlsTest,
                         testing::Combine(testing::ValuesIn(test::kBackends), testing::ValuesIn(kSuites)),
                         TlsStreamTest::name_of);

TEST_P(KernelTlsTest, KeysThatAreUsedUpAreChangedOrEndTheConnection) {
  connect();
  if (!server_.stream().session().offloaded()) {
    GTEST_SKIP() << "impossible here: this kernel offers no TLS; tests/ktls_vm runs the test in a guest";
  }
  int changes = 0;
  client_.count_key_updates(changes);
  // The ranges add up to 3.5 times the limit of one key.
  const std::string range = pattern(kRecordsPerKey * TlsSession::kRecordBytes / 2, 5);
  const FileFd file = server_.make_file(range);
  Answer answer("");
  for (int i = 0; i < 7; ++i) {
    server_.sender().push(file, 0, range.size());
    answer.bytes += range;
  }
  server_.sender().end_reply(answer.reply);
  std::string got;
  std::thread peer([&] { got = client_.receive(answer.bytes.size()); });
  server_.sender().flush();
  server_.turn_until([&] { return server_.sender().idle(); });
  peer.join();
  EXPECT_TRUE(got == answer.bytes);
  EXPECT_EQ(changes, can_change_keys() ? 3 : 0);
  if (can_change_keys()) server_.move();
  client_.send("more");
  server_.receive(4);
  EXPECT_EQ(server_.result(), can_change_keys() ? 4 : -EKEYEXPIRED);
}

TEST_P(TlsStreamTest, AFloodOfNewKeysEndsTheConnection) {
  connect();
  if (std::get<1>(GetParam()).version != TLS1_3_VERSION) return;
  std::thread peer([&] {
    for (int i = 0; i < 100; ++i) {
      SSL_key_update(client_.ssl(), SSL_KEY_UPDATE_NOT_REQUESTED);
      SSL_do_handshake(client_.ssl());
    }
  });
  EXPECT_EQ(server_.receive(), "");
  EXPECT_EQ(server_.result(), -EPROTO);
  peer.join();
}

// The server reads these updates all at once, as a broker does that did not read while it sent the response.
TEST_P(TlsStreamTest, EachKeyUpdateBeyondEightNeeds128KiBOfResponse) {
  connect();
  if (std::get<1>(GetParam()).version != TLS1_3_VERSION) return;
  Answer answer(pattern(12 * 128 * 1024, 5));
  server_.sender().push(as_bytes(answer.bytes));
  server_.sender().end_reply(answer.reply);
  std::thread peer([&] { client_.receive(answer.bytes.size()); });
  server_.sender().flush();
  server_.turn_until([&] { return server_.sender().idle(); });
  peer.join();

  auto request_after_updates = [&](int updates) {
    std::jthread sender([&] {
      for (int i = 0; i < updates; ++i) {
        SSL_key_update(client_.ssl(), SSL_KEY_UPDATE_NOT_REQUESTED);
        SSL_do_handshake(client_.ssl());
      }
      client_.send("next");
    });
    return server_.receive();
  };
  EXPECT_EQ(request_after_updates(8 + 12), "next");
  EXPECT_EQ(request_after_updates(8), "next");
  EXPECT_EQ(request_after_updates(9), "");
  EXPECT_EQ(server_.result(), -EPROTO);
}

TEST_P(TlsStreamTest, ABrokenRecordEndsItWithAnAlert) {
  connect();
  server_.client().send(std::string("\x17\x03\x03\x00\x20", 5) + std::string(32, 'x'));
  EXPECT_EQ(server_.receive(), "");
  EXPECT_EQ(server_.result(), -EPROTO);
  EXPECT_EQ(client_.receive(1), "");
  EXPECT_EQ(client_.error(), SSL_ERROR_SSL);
  EXPECT_THAT(ERR_reason_error_string(ERR_peek_error()), HasSubstr("bad record mac"));
  ERR_clear_error();
}

// What a client without TLS, or with none that suits, is told; and that it can be told apart.
class TlsHandshakeTest : public testing::TestWithParam<test::Backend> {
 protected:
  test::Identity identity_ = test::make_identity("broker");
  Server server_{GetParam().make(), identity_};
};

INSTANTIATE_TEST_SUITE_P(Every, TlsHandshakeTest, testing::ValuesIn(test::kBackends), test::name_of);

TEST_P(TlsHandshakeTest, APlainClientIsTold) {
  server_.client().send(std::string("\x00\x00\x00\x10\x00\x12\x00\x03", 8));
  EXPECT_EQ(server_.handshake(), -ENOPROTOOPT);
}

TEST_P(TlsHandshakeTest, AClientThatLeavesIsTold) {
  server_.client().close();
  EXPECT_EQ(server_.handshake(), -ECONNRESET);
}

TEST_P(TlsHandshakeTest, AHelloThatIsNoneFails) {
  server_.client().send("\x16\x03\x01\x02 what follows is no ClientHello" + std::string(1'000, 'x'));
  EXPECT_EQ(server_.handshake(), -EPROTO);
  EXPECT_FALSE(server_.stream().session().failure().empty());
}

TEST_P(TlsHandshakeTest, AnAnnouncedHelloCostsNothing) {
  server_.client().send(std::string("\x16\x03\x01\x00\x40\x01\x01\xff\xff", 9) + std::string(60, 'x'));
  EXPECT_EQ(server_.handshake(), -EPROTO);
  EXPECT_THAT(server_.stream().session().failure(), HasSubstr("too long"));
}

TEST_P(TlsHandshakeTest, BytesArriveOneByOne) {
  Suite suite = kSuites[0];
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  TlsClient client(ends[0], suite);
  // Carries the bytes between the client and the server, those of the client one at a time.
  std::thread carrier([&] {
    char byte;
    while (::recv(ends[1], &byte, 1, 0) == 1) server_.client().send({&byte, 1});
  });
  std::thread back([&] {
    for (std::string some; !(some = server_.client().receive(1)).empty();)
      if (::send(ends[1], some.data(), some.size(), MSG_NOSIGNAL) < 0) break;
  });
  std::thread peer([&] {
    EXPECT_TRUE(client.connect());
    client.send("hello");
  });
  EXPECT_EQ(server_.handshake(), 0);
  EXPECT_EQ(server_.receive(5), "hello");
  peer.join();
  ::shutdown(ends[0], SHUT_RDWR);
  carrier.join();
  ::shutdown(server_.client().fd(), SHUT_RDWR);
  back.join();
  ::close(ends[0]);
  ::close(ends[1]);
}

}  // namespace
}  // namespace pelton::tls_stream_test
