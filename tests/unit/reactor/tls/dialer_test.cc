// Outbound connections on every backend, against listeners of this process on loopback addresses.
#include "reactor/tls/dialer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "reactor/linux/posix_sockets.h"
#include "reactor/tls/tls_stream.h"
#include "tests/unit/reactor/temp_dir.h"
#include "tests/unit/reactor/tls/dial_fixture.h"
#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::dialer_test {
namespace {

using test::Identity;
using testing::AllOf;
using testing::HasSubstr;

// It is never reached, unless a test moves the clock.
constexpr uint64_t kTimeoutNs = 1'000'000'000'000;

size_t open_sockets() {
  size_t count = 0;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) count += entry.is_socket(ignored);
  return count;
}

Identity issue(const Identity& issuer, const char* alternative_names, long seconds_left = 3600) {
  Identity identity = test::make_identity("leaf", test::make_ec_key(), &issuer);
  X509* certificate = identity.certificate.get();
  X509_EXTENSION* names = X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, alternative_names);
  X509_add_ext(certificate, names, -1);
  X509_EXTENSION_free(names);
  X509_gmtime_adj(X509_getm_notAfter(certificate), seconds_left);
  CHECK(X509_sign(certificate, issuer.key.get(), EVP_sha256()) != 0);
  return identity;
}

// The server listens on 127.0.0.1. Its port is silent on 127.0.0.2 and refuses connections on 127.0.0.3.
class DialerTest : public testing::TestWithParam<test::Backend> {
 protected:
  DialerTest() {
    io_.accept(listener_, accept_);
    // Linux drops the SYN of a client while the listener's queue is full.
    own_.push_back(io_.listen({"127.0.0.2", port_}, 0).value());
    own_.push_back(io_.start_connect({"127.0.0.2", port_}).value());
    until([&] { return posix::is_writable(own_.back()); });
    sockaddr_in refusing{.sin_family = AF_INET, .sin_port = htons(port_), .sin_addr = {htonl(INADDR_LOOPBACK + 2)}};
    own_.push_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    CHECK(::bind(own_.back(), reinterpret_cast<sockaddr*>(&refusing), sizeof refusing) == 0);
  }

  ~DialerTest() override {
    gate_.set_value();
    hang_up();
    io_.stop_accept(accept_);
    until([&] { return !accept_.done.pending() && line_.idle(); });
    for (SocketFd fd : accepted_.list)
      if (fd >= 0) io_.close(fd);
    for (SocketFd fd : own_) io_.close(fd);
    io_.close(listener_);
    EXPECT_EQ(open_sockets(), sockets_before_);
  }

  template <class Done>
  void until(Done done) {
    test::run_until(loop_, done);
  }

  void start(const std::string& host) {
    hang_up();
    dialed_.list.clear();
    dialer_.dial({.host = host,
                  .port = port_,
                  .timeout_ns = kTimeoutNs,
                  .receive_buffer_bytes = 40'000,
                  .tls = client_tls_,
                  .verify_host_name = verify_host_name_,
                  .send = send_},
                 done_);
    EXPECT_TRUE(dialed_.empty());
    EXPECT_FALSE(dialer_.idle());
  }

  int32_t result() {
    until([&] { return !dialed_.empty(); });
    EXPECT_EQ(dialed_.list.size(), 1U);
    EXPECT_TRUE(dialer_.idle());
    socket_ = dialer_.take_socket();
    client_ = dialer_.take_stream();
    EXPECT_EQ(client_ != nullptr, dialed_.last() == 0);
    EXPECT_EQ(socket_ >= 0, dialed_.last() == 0);
    return dialed_.last();
  }

  int32_t dial(const std::string& host) {
    start(host);
    return result();
  }

  int32_t result_after(uint64_t ns) {
    io_.skip(ns);
    return result();
  }

  void start_until_silent(const std::string& host) {
    start(host);
    until([&] { return io_.last_host() == "127.0.0.2"; });
  }

  SocketFd accept() {
    until([&] { return !accepted_.empty(); });
    own_.push_back(accepted_.last());
    accepted_.list.pop_back();
    return own_.back();
  }

  // Returns when the ClientHello has arrived.
  SocketFd accept_hello() {
    SocketFd fd = accept();
    char hello[4096];
    until([&] { return ::recv(fd, hello, sizeof hello, MSG_DONTWAIT) > 0; });
    return fd;
  }

  void trust(const Identity& authority, TlsSettings settings = {}) {
    settings.trusted.push_back(test::copy(authority.certificate));
    client_tls_ = TlsContext::make_client(settings).value();
  }

  // Dials, and lets a server with these settings do its part of the handshake.
  int32_t dial_tls(const std::string& host, TlsSettings settings) {
    start(host);
    server_socket_ = accept();
    auto session = std::make_unique<TlsSession>(TlsContext::make(std::move(settings)).value(), server_socket_, false);
    server_ = std::make_unique<TlsStream>(loop_, server_socket_, std::move(session), send_);
    test::Results served;
    Completion done = served.completion();
    server_->handshake(line_, done);
    until([&] { return !served.empty(); });
    return result();
  }

  [[nodiscard]] TlsSettings server(int version = TLS1_3_VERSION) const {
    TlsSettings settings = test::settings_of(broker_);
    settings.max_version = version;
    return settings;
  }

  [[nodiscard]] TlsSettings mutual_server(int version) const {
    TlsSettings settings = server(version);
    settings.client_auth = TlsClientAuth::kRequired;
    settings.trusted.push_back(test::copy(authority_.certificate));
    return settings;
  }

  int32_t receive(ByteStream& from, std::string& text) {
    test::Results received;
    RecvOp op(received.completion());
    std::string room(64 * 1024, '\0');
    op.into = {reinterpret_cast<uint8_t*>(room.data()), room.size()};
    from.recv(op);
    until([&] { return !received.empty(); });
    if (received.last() > 0) text.append(room, 0, static_cast<size_t>(received.last()));
    return received.last();
  }

  struct Message {
    Message(ByteStream& from, const std::string& text) {
      from.sender().push(Bytes(reinterpret_cast<const uint8_t*>(text.data()), text.size()));
      from.sender().end_reply(reply);
      from.sender().flush();
    }
    void on_end(SendEnd how) { end = how; }
    std::optional<SendEnd> end;
    SendReply reply = SendReply::bind<&Message::on_end>(this);
  };

  void transfer(ByteStream& from, ByteStream& to, const std::string& text) {
    Message message(from, text);
    std::string received;
    while (received.size() < text.size()) CHECK(receive(to, received) > 0);
    until([&] { return message.end.has_value(); });
    EXPECT_TRUE(received == text);
  }

  void expect_exchange() {
    ASSERT_NE(client_, nullptr) << dialer_.failure();
    transfer(*client_, *server_, std::string(300'000, 'q'));
    transfer(*server_, *client_, std::string(300'000, 'r'));
  }

  void hang_up() {
    client_.reset();
    server_.reset();
    if (socket_ >= 0) io_.close(std::exchange(socket_, -1));
  }

  [[nodiscard]] const char* server_name() const {
    return SSL_get_servername(server_->session().ssl(), TLSEXT_NAMETYPE_host_name);
  }

  Resolver::LookUp names() {
    return [opened =
                gate_.get_future().share()](const std::string& host) -> Result<std::vector<std::string>, std::string> {
      if (host == "hanging.test") opened.wait();
      if (host == "unknown.test") return std::unexpected("no such name");
      if (host == "third.test") return std::vector<std::string>{"not-numeric", "127.0.0.3", "127.0.0.1"};
      if (host == "silent-first.test") return std::vector<std::string>{"127.0.0.2", "127.0.0.1"};
      if (host == "twice.test") return std::vector<std::string>{"127.0.0.1", "127.0.0.1"};
      if (host == "dead.test") return std::vector<std::string>{"127.0.0.3", "127.0.0.2"};
      return std::vector<std::string>{"127.0.0.1"};
    };
  }

  size_t sockets_before_ = open_sockets();
  std::promise<void> gate_;
  test::NamingIo io_{GetParam().make(), names()};
  Loop loop_{io_};
  BufferPool pool_{loop_, 1 << 20, 1 << 20};
  SendTurns turns_{loop_};
  SendOptions send_{.buffers = &pool_, .turns = &turns_};
  HandshakeLine line_{loop_};

  SocketFd listener_ = io_.listen({"127.0.0.1", 0}, 16).value();
  uint16_t port_ = io_.local_address(listener_)->port;
  test::Results accepted_;
  AcceptOp accept_{accepted_.completion()};
  std::vector<SocketFd> own_;
  Identity authority_ = test::make_identity("authority");
  Identity broker_ = issue(authority_, "DNS:broker.test,DNS:*.brokers.test,IP:127.0.0.1");
  SocketFd server_socket_ = -1;
  std::unique_ptr<TlsStream> server_;

  std::shared_ptr<const TlsContext> client_tls_;
  bool verify_host_name_ = true;
  test::Results dialed_;
  Completion done_ = dialed_.completion();
  Dialer dialer_{loop_};
  SocketFd socket_ = -1;
  std::unique_ptr<ByteStream> client_;
};
INSTANTIATE_TEST_SUITE_P(Backends, DialerTest, testing::ValuesIn(test::kBackends), test::name_of);

int socket_option(SocketFd socket, int level, int name) {
  int value = 0;
  socklen_t length = sizeof value;
  CHECK(::getsockopt(socket, level, name, &value, &length) == 0);
  return value;
}

TEST_P(DialerTest, ConnectsWithoutTls) {
  ASSERT_EQ(dial("127.0.0.1"), 0);
  EXPECT_EQ(socket_option(socket_, IPPROTO_TCP, TCP_NODELAY), 1);
  EXPECT_EQ(socket_option(socket_, SOL_SOCKET, SO_RCVBUF), 80'000);  // The kernel doubles the value.
  ASSERT_EQ(::send(accept(), "hello", 5, MSG_NOSIGNAL), 5);
  std::string text;
  EXPECT_EQ(receive(*client_, text), 5);
  EXPECT_EQ(text, "hello");
}

TEST_P(DialerTest, ReportsARefusalAndCanBeReused) {
  EXPECT_EQ(dial("127.0.0.3"), -ECONNREFUSED);
  EXPECT_THAT(dialer_.failure(), AllOf(HasSubstr("127.0.0.3:" + std::to_string(port_)), HasSubstr("refused")));
  EXPECT_EQ(dial("broker.test"), 0);
  EXPECT_EQ(dialer_.failure(), "");
  accept();
}

TEST_P(DialerTest, ReportsAnUnknownName) {
  EXPECT_EQ(dial("unknown.test"), -ENOENT);
  EXPECT_THAT(dialer_.failure(), AllOf(HasSubstr("unknown.test:"), HasSubstr("no such name")));
}

TEST_P(DialerTest, TriesEveryAddress) {
  EXPECT_EQ(dial("third.test"), 0);
  accept();
  start_until_silent("silent-first.test");
  EXPECT_EQ(result_after(kTimeoutNs / 2), 0) << dialer_.failure();
  accept();
  start_until_silent("dead.test");
  EXPECT_EQ(result_after(kTimeoutNs), -ETIMEDOUT);
  EXPECT_THAT(dialer_.failure(), AllOf(HasSubstr("at 127.0.0.3"), HasSubstr("timed out at 127.0.0.2")));
}

TEST_P(DialerTest, TimesOutInEveryPhase) {
  start("hanging.test");
  EXPECT_EQ(result_after(kTimeoutNs), -ETIMEDOUT);
  EXPECT_THAT(dialer_.failure(), HasSubstr("lookup of the host name timed out"));
  start_until_silent("127.0.0.2");
  EXPECT_EQ(result_after(kTimeoutNs), -ETIMEDOUT);
  EXPECT_THAT(dialer_.failure(), HasSubstr("connection attempt timed out"));
  trust(authority_);
  start("127.0.0.1");
  accept_hello();
  EXPECT_EQ(result_after(kTimeoutNs), -ETIMEDOUT);
  EXPECT_THAT(dialer_.failure(), HasSubstr("TLS handshake timed out"));
}

TEST_P(DialerTest, CanBeCancelledAfterAnyNumberOfTurns) {
  trust(authority_);
  for (const char* host : {"hanging.test", "127.0.0.2", "silent-first.test", "127.0.0.1"}) {
    for (int turns = 0; turns < 5; ++turns) {
      start(host);
      for (int i = 0; i < turns; ++i) loop_.run_turn(false);
      dialer_.cancel();
      dialer_.cancel();
      EXPECT_TRUE(dialed_.empty());
      EXPECT_EQ(result(), -ECANCELED) << host << " after " << turns;
    }
  }
  dialer_.cancel();
  EXPECT_TRUE(dialer_.idle());
}

TEST_P(DialerTest, CanBeCancelledDuringTheHandshake) {
  trust(authority_);
  start("broker.test");
  SocketFd peer = accept_hello();
  dialer_.cancel();
  EXPECT_EQ(result(), -ECANCELED);
  until([&] { return posix::peer_has_finished(peer); });
}

TEST_P(DialerTest, VerifiesNamesAndAddressesAndSendsOnlyNamesAsSni) {
  trust(authority_);
  const std::map<std::string, const char*> sni = {{"broker.test", "broker.test"},
                                                  {"broker.test.", "broker.test"},
                                                  {"one.brokers.test", "one.brokers.test"},
                                                  {"127.0.0.1", nullptr}};
  for (int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    for (const auto& [host, name] : sni) {
      ASSERT_EQ(dial_tls(host, server(version)), 0) << dialer_.failure();
      EXPECT_STREQ(server_name(), name);
      EXPECT_EQ(SSL_version(server_->session().ssl()), version);
      expect_exchange();
    }
  }
}

TEST_P(DialerTest, RejectsAWrongHostUnlessTheCheckIsOff) {
  trust(authority_);
  for (const char* host : {"other.test", "two.levels.brokers.test", "leaf"}) {
    EXPECT_EQ(dial_tls(host, server()), -EPROTO);
    EXPECT_THAT(dialer_.failure(), AllOf(HasSubstr(host), HasSubstr("hostname mismatch")));
  }
  EXPECT_EQ(dial_tls("127.0.0.1", test::settings_of(issue(authority_, "DNS:127.0.0.1,IP:127.0.0.9"))), -EPROTO);
  EXPECT_THAT(dialer_.failure(), HasSubstr("IP address mismatch"));
  EXPECT_EQ(dial_tls(".test", server()), -EPROTO);
  verify_host_name_ = false;
  EXPECT_EQ(dial_tls("other.test", server()), 0);
  EXPECT_STREQ(server_name(), "other.test");
}

TEST_P(DialerTest, RejectsUntrustedAndExpiredCertificatesEvenWithoutTheNameCheck) {
  verify_host_name_ = false;
  for (int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    trust(test::make_identity("authority"));
    EXPECT_EQ(dial_tls("broker.test", server(version)), -EPROTO);
    EXPECT_THAT(dialer_.failure(), HasSubstr("ssl.truststore.location"));
  }
  trust(authority_);
  EXPECT_EQ(dial_tls("broker.test", test::settings_of(issue(authority_, "DNS:broker.test", -60))), -EPROTO);
  EXPECT_THAT(dialer_.failure(), HasSubstr("certificate has expired"));
}

TEST_P(DialerTest, UsesTheSystemTrustStoreOnlyWithoutAnchors) {
  test::TempDir dir;
  std::string bundle = dir / "bundle.pem";
  {
    std::unique_ptr<BIO, FreeWith<BIO_free_all>> file(BIO_new_file(bundle.c_str(), "w"));
    ASSERT_EQ(PEM_write_bio_X509(file.get(), authority_.certificate.get()), 1);
  }
  ::setenv("SSL_CERT_FILE", bundle.c_str(), 1);
  auto system = TlsContext::make_client({}).value();
  trust(test::make_identity("another authority"));
  ::unsetenv("SSL_CERT_FILE");
  EXPECT_EQ(dial_tls("broker.test", server()), -EPROTO);
  client_tls_ = system;
  EXPECT_EQ(dial_tls("broker.test", server()), 0);
  EXPECT_EQ(dial_tls("broker.test", test::settings_of(test::make_identity("broker.test"))), -EPROTO);
}

TEST_P(DialerTest, PresentsAClientCertificateWithItsChain) {
  Identity intermediate = test::make_identity("intermediate", test::make_ec_key(), &authority_, true);
  Identity user = issue(intermediate, "DNS:user.test");
  TlsSettings settings = test::settings_of(user);
  settings.chain.push_back(test::copy(intermediate.certificate));
  trust(authority_, std::move(settings));
  for (int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    ASSERT_EQ(dial_tls("broker.test", mutual_server(version)), 0) << dialer_.failure();
    expect_exchange();
    EXPECT_EQ(X509_cmp(SSL_get0_peer_certificate(server_->session().ssl()), user.certificate.get()), 0);
  }
}

TEST_P(DialerTest, ExplainsARejectedOrMissingClientCertificate) {
  for (bool has_certificate : {false, true}) {
    trust(authority_, has_certificate ? test::settings_of(test::make_identity("stranger")) : TlsSettings{});
    EXPECT_EQ(dial_tls("broker.test", mutual_server(TLS1_2_VERSION)), -EPROTO);
    EXPECT_THAT(dialer_.failure(), HasSubstr("client certificate"));
    ASSERT_EQ(dial_tls("broker.test", mutual_server(TLS1_3_VERSION)), 0);
    std::string text;
    EXPECT_EQ(receive(*client_, text), -EPROTO);
    EXPECT_THAT(client_->failure(),
                HasSubstr(has_certificate ? "rejected the client certificate" : "requires a client certificate"));
  }
}

TEST_P(DialerTest, SurvivesTicketsAndKeyUpdates) {
  trust(authority_);
  ASSERT_EQ(dial_tls("broker.test", server()), 0);
  for (int i = 0; i < 20; ++i) {
    SSL* ssl = server_->session().ssl();
    ASSERT_EQ(i % 2 == 0 ? SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED) : SSL_new_session_ticket(ssl), 1);
    transfer(*server_, *client_, "response");
    transfer(*client_, *server_, "request");
  }
}

TEST_P(DialerTest, CallsOnlyPermanentFailuresProtocolErrors) {
  using namespace std::string_literals;
  trust(authority_);
  const std::map<std::string, int32_t> replies = {
      {"HTTP/1.1 400 Bad Request\r\n", -EPROTO},
      {"\x15\x03\x03\x00\x02\x02\x46"s, -EPROTO},        // The alert protocol_version.
      {"\x15\x03\x03\x00\x02\x02\x50"s, -ECONNABORTED},  // The alert internal_error.
      {"\x15\x03\x03\x00\x02\x01\x00"s, -ECONNABORTED},  // The alert close_notify.
      {"", -ECONNRESET}};
  for (const auto& [reply, expected] : replies) {
    start("broker.test");
    SocketFd peer = accept_hello();
    ASSERT_EQ(::send(peer, reply.data(), reply.size(), MSG_NOSIGNAL), static_cast<ssize_t>(reply.size()));
    io_.finish_sending(peer);
    EXPECT_EQ(result(), expected) << dialer_.failure();
  }
}

TEST_P(DialerTest, TriesTheNextAddressAfterAnInterruptedHandshake) {
  trust(authority_);
  start("twice.test");
  io_.finish_sending(accept_hello());
  io_.finish_sending(accept_hello());
  EXPECT_EQ(result(), -ECONNRESET);
}

TEST_P(DialerTest, TriesTheNextAddressAfterARejection) {
  trust(authority_);
  start("twice.test");
  for (int address = 0; address < 2; ++address) ASSERT_EQ(::send(accept_hello(), "not TLS", 7, MSG_NOSIGNAL), 7);
  EXPECT_EQ(result(), -EPROTO);
}

TEST_P(DialerTest, ACorruptRecordIsNotARejection) {
  trust(authority_);
  ASSERT_EQ(dial_tls("broker.test", server()), 0);
  expect_exchange();
  ASSERT_EQ(::send(server_socket_, "not a record", 12, MSG_NOSIGNAL), 12);
  std::string text;
  EXPECT_EQ(receive(*client_, text), -ECONNABORTED);
  EXPECT_NE(client_->failure(), "");
}

TEST_P(DialerTest, WritesToAClosedSocketRaiseNoSigpipe) {
  auto* before = std::signal(SIGPIPE, SIG_DFL);
  trust(authority_);
  ASSERT_EQ(dial_tls("broker.test", server()), 0);
  io_.shutdown(socket_);
  EXPECT_TRUE(client_->finish());
  ASSERT_EQ(dial_tls("broker.test", server()), 0);
  io_.shutdown(socket_);
  std::string text = "request";
  Message message(*client_, text);
  until([&] { return message.end.has_value(); });
  EXPECT_EQ(message.end, SendEnd::kPeerFailed);
  (void)std::signal(SIGPIPE, before);
}

TEST(EmbeddedUring, AnotherThreadCanEndADialAfterTheFirstHasExited) {
  auto io = UringIo::create({.embedded = true}).value();
  Loop loop(*io);
  BufferPool pool(loop, 1 << 20, 1 << 20);
  SendTurns turns(loop);
  SocketFd listener = io->listen({"127.0.0.1", 0}, 16).value();
  TlsSettings settings;
  settings.trusted.push_back(test::make_identity("authority").certificate);
  test::Results dialed;
  Completion done = dialed.completion();
  Dialer dialer(loop);
  SocketFd peer = -1;
  std::thread([&] {
    dialer.dial({.host = "127.0.0.1",
                 .port = io->local_address(listener)->port,
                 .timeout_ns = kTimeoutNs,
                 .tls = TlsContext::make_client(settings).value(),
                 .send = {.buffers = &pool, .turns = &turns}},
                done);
    loop.run_turn(false);
    peer = ::accept(listener, nullptr, nullptr);
    char first = 0;
    test::run_until(loop, [&] { return ::recv(peer, &first, 1, MSG_DONTWAIT) == 1; });
    loop.run_turn(false);  // Submits the receive.
  }).join();
  dialer.cancel();
  test::run_until(loop, [&] { return dialer.idle(); });
  EXPECT_THAT(dialed.list, testing::ElementsAre(-ECANCELED));
  io->close(peer);
  io->close(listener);
}

}  // namespace
}  // namespace pelton::dialer_test
