#include "reactor/tls/tls_context.h"

#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::tls_context_test {
namespace {

using test::make_identity;
using test::settings_of;
using testing::HasSubstr;

std::string error_of(TlsSettings settings) {
  auto made = TlsContext::make(std::move(settings));
  return made ? "" : made.error();
}

TEST(TlsContext, IsMadeOfACertificateAndItsKey) {
  test::Identity broker = make_identity("broker");
  auto context = TlsContext::make(settings_of(broker));
  ASSERT_TRUE(context) << context.error();
  EXPECT_EQ(X509_cmp((*context)->certificate(), broker.certificate.get()), 0);
  EXPECT_TRUE((*context)->kernel_offload());
}

TEST(TlsContext, SaysWhatIsWrong) {
  test::Identity broker = make_identity("broker");
  EXPECT_THAT(error_of({}), HasSubstr("no certificate"));

  TlsSettings other_key = settings_of(broker);
  other_key.key = test::make_ec_key();
  EXPECT_EQ(error_of(std::move(other_key)), "the key does not match the certificate");

  TlsSettings ciphers = settings_of(broker);
  ciphers.ciphers = "TLS_MADE_UP";
  EXPECT_THAT(error_of(std::move(ciphers)), HasSubstr("TLS 1.2"));

  TlsSettings suites = settings_of(broker);
  suites.ciphersuites = "TLS_MADE_UP";
  EXPECT_THAT(error_of(std::move(suites)), HasSubstr("TLS 1.3"));

  TlsSettings versions = settings_of(broker);
  versions.min_version = TLS1_3_VERSION;
  versions.max_version = TLS1_2_VERSION;
  EXPECT_THAT(error_of(std::move(versions)), HasSubstr("versions"));

  TlsSettings nobody_trusted = settings_of(broker);
  nobody_trusted.client_auth = TlsClientAuth::kRequired;
  EXPECT_THAT(error_of(std::move(nobody_trusted)), HasSubstr("no trusted CA certificate is configured"));
}

TEST(TlsContext, TakesTheSameTrustedCertificateTwice) {
  test::Identity authority = make_identity("authority");
  TlsSettings settings = settings_of(authority);
  settings.client_auth = TlsClientAuth::kRequested;
  settings.trusted.push_back(test::copy(authority.certificate));
  settings.trusted.push_back(test::copy(authority.certificate));
  EXPECT_EQ(error_of(std::move(settings)), "");
}

// Both ends of a connection in memory, after their handshake. The client shows its identity, if it has one.
struct Ends {
  explicit Ends(const TlsContext& context, const test::Identity* identity = nullptr) : server(SSL_new(context.get())) {
    std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> client_context(SSL_CTX_new(TLS_client_method()));
    client.reset(SSL_new(client_context.get()));
    if (identity != nullptr) {
      SSL_use_certificate(client.get(), identity->certificate.get());
      SSL_use_PrivateKey(client.get(), identity->key.get());
    }
    BIO *near = nullptr, *far = nullptr;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(client.get(), near, near);
    SSL_set_bio(server.get(), far, far);
    SSL_set_connect_state(client.get());
    SSL_set_accept_state(server.get());
    for (int flights = 0; flights < 4; ++flights) {
      SSL_do_handshake(client.get());
      SSL_do_handshake(server.get());
    }
  }
  std::unique_ptr<SSL, FreeWith<SSL_free>> client, server;
};

// How many certificates a client is shown.
int shown_by(const TlsContext& context) {
  Ends ends(context);
  return SSL_is_init_finished(ends.client.get()) ? sk_X509_num(SSL_get_peer_cert_chain(ends.client.get())) : 0;
}

TEST(TlsContext, ShowsTheGivenChainAndNoTrustedCertificate) {
  test::Identity authority = make_identity("authority");
  test::Identity broker = make_identity("broker", test::make_ec_key(), &authority);
  TlsSettings settings = settings_of(broker);
  settings.client_auth = TlsClientAuth::kRequested;
  settings.trusted.push_back(test::copy(authority.certificate));
  EXPECT_EQ(shown_by(**TlsContext::make(std::move(settings))), 1);

  settings = settings_of(broker);
  settings.chain.push_back(test::copy(authority.certificate));
  EXPECT_EQ(shown_by(**TlsContext::make(std::move(settings))), 2);
}

// Whether a client gets in when only `trusted` is.
bool lets_in(const test::Identity& client, const test::Identity& trusted) {
  TlsSettings settings = settings_of(make_identity("broker"));
  settings.client_auth = TlsClientAuth::kRequired;
  settings.trusted.push_back(test::copy(trusted.certificate));
  return SSL_is_init_finished(Ends(**TlsContext::make(std::move(settings)), &client).server.get()) != 0;
}

TEST(TlsContext, TrustsEachCertificateByItself) {
  test::Identity root = make_identity("root");
  test::Identity authority = make_identity("authority", test::make_ec_key(), &root, /*is_authority=*/true);
  test::Identity client = make_identity("client", test::make_ec_key(), &authority);
  test::Identity other = make_identity("other", test::make_ec_key(), &root);
  EXPECT_TRUE(lets_in(client, authority));
  EXPECT_TRUE(lets_in(client, client));
  EXPECT_TRUE(lets_in(other, root));
  EXPECT_FALSE(lets_in(other, authority));
  EXPECT_FALSE(lets_in(other, client));
}

}  // namespace
}  // namespace pelton::tls_context_test
