#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <ctime>
#include <memory>
#include <string>
#include <utility>

#include "reactor/tls/tls_session.h"
#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::session_tickets_test {
namespace {

enum class Outcome : uint8_t { kRejected, kFullHandshake, kResumed };

// A client with a certificate from an intermediate CA, which offers its latest session in each connection.
class SessionTickets : public testing::TestWithParam<int> {
 protected:
  SessionTickets() {
    TlsSettings settings = test::settings_of(root_);
    settings.client_auth = TlsClientAuth::kRequired;
    settings.trusted.push_back(test::copy(root_.certificate));
    server_context_ = *TlsContext::make(std::move(settings));
  }

  static void sign(const test::Identity& identity, const test::Identity& issuer) {
    ASSERT_NE(X509_sign(identity.certificate.get(), issuer.key.get(), EVP_sha256()), 0);
  }
  static void expire(const test::Identity& identity, const test::Identity& issuer) {
    X509_gmtime_adj(X509_getm_notAfter(identity.certificate.get()), -60);
    sign(identity, issuer);
  }

  // The server verifies certificates as it would have done `age_s` seconds ago.
  Outcome connect(int age_s = 0) {
    TlsSettings settings = test::settings_of(client_);
    settings.max_version = GetParam();
    settings.chain.push_back(test::copy(intermediate_.certificate));
    settings.trusted.push_back(test::copy(root_.certificate));
    TlsSession client(*TlsContext::make_client(settings), -1, false);
    TlsSession server(server_context_, -1, false);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(server.ssl()), std::time(nullptr) - age_s);
    SSL_set_session(client.ssl(), session_.get());
    client.handshake();
    for (int flight = 0; flight < 3; ++flight) {
      if (!deliver(client, server) || !deliver(server, client)) return Outcome::kRejected;
    }
    EXPECT_EQ(server.handshake(), TlsSession::Step::kDone);
    EXPECT_EQ(X509_cmp(SSL_get0_peer_certificate(server.ssl()), client_.certificate.get()), 0);
    session_.reset(SSL_SESSION_dup(SSL_get_session(client.ssl())));
    return SSL_session_reused(server.ssl()) == 1 ? Outcome::kResumed : Outcome::kFullHandshake;
  }

  test::Identity root_ = test::make_identity("root");
  test::Identity intermediate_ = test::make_identity("intermediate", test::make_ec_key(), &root_, true);
  test::Identity client_ = test::make_identity("client", test::make_ec_key(), &intermediate_);

 private:
  static bool deliver(TlsSession& from, TlsSession& to) {
    to.feed(from.output().bytes());
    const TlsSession::Step step = to.handshake();
    std::array<uint8_t, 1> plain{};
    if (step == TlsSession::Step::kDone) to.read(plain);  // A ticket of TLS 1.3 follows the handshake.
    to.feed({});
    from.output_sent(from.output().bytes().size());
    return step != TlsSession::Step::kFailed;
  }

  std::shared_ptr<const TlsContext> server_context_;
  std::unique_ptr<SSL_SESSION, FreeWith<SSL_SESSION_free>> session_;
};

constexpr int kBeforeExpiryS = 1800;

TEST_P(SessionTickets, ResumeAgainAndAgainWhileTheCertificatesAreValid) {
  EXPECT_EQ(connect(), Outcome::kFullHandshake);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(connect(), Outcome::kResumed);
}

TEST_P(SessionTickets, EndWithTheClientsCertificate) {
  expire(client_, intermediate_);
  EXPECT_EQ(connect(kBeforeExpiryS), Outcome::kFullHandshake);
  EXPECT_EQ(connect(), Outcome::kRejected);
  client_ = test::make_identity("client", test::make_ec_key(), &intermediate_);
  EXPECT_EQ(connect(), Outcome::kFullHandshake) << "a renewed certificate is admitted despite the old ticket";
  EXPECT_EQ(connect(), Outcome::kResumed);
}

TEST_P(SessionTickets, EndWithAnIntermediateCertificate) {
  expire(intermediate_, root_);
  EXPECT_EQ(connect(kBeforeExpiryS), Outcome::kFullHandshake);
  EXPECT_EQ(connect(), Outcome::kRejected);
}

TEST_P(SessionTickets, NeverMakeTheClientHelloTooLong) {
  for (const auto& [bytes, again] : {std::pair(22'000U, Outcome::kFullHandshake), {7'000U, Outcome::kResumed}}) {
    client_ = test::make_identity("client", test::make_ec_key(), &intermediate_);
    const std::unique_ptr<X509_EXTENSION, FreeWith<X509_EXTENSION_free>> comment(
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_netscape_comment, std::string(bytes, 'x').c_str()));
    ASSERT_EQ(X509_add_ext(client_.certificate.get(), comment.get(), -1), 1);
    sign(client_, intermediate_);
    EXPECT_EQ(connect(), Outcome::kFullHandshake) << bytes;
    EXPECT_EQ(connect(), again) << bytes;
    EXPECT_EQ(connect(), again) << bytes;
  }
}

INSTANTIATE_TEST_SUITE_P(Versions, SessionTickets, testing::Values(TLS1_2_VERSION, TLS1_3_VERSION));

}  // namespace
}  // namespace pelton::session_tickets_test
