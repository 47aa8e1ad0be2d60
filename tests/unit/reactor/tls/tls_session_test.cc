#include "reactor/tls/tls_session.h"

#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::tls_session_test {
namespace {

struct SessionPair {
  explicit SessionPair(int version) {
    test::Identity broker = test::make_identity("broker");
    TlsSettings settings;
    settings.max_version = version;
    settings.trusted.push_back(test::copy(broker.certificate));
    client = std::make_unique<TlsSession>(*TlsContext::make_client(settings), -1, false);
    server = std::make_unique<TlsSession>(*TlsContext::make(test::settings_of(broker)), -1, false);
    // OpenSSL 3.5 prefers a key encapsulation, in which the server has no key share of its own.
    EXPECT_EQ(SSL_set1_groups_list(client->ssl(), "X25519:P-256"), 1);
    client->handshake();
    EXPECT_EQ(step(*client, *server), TlsSession::Step::kReceive);
    step(*server, *client);
    EXPECT_EQ(step(*client, *server), TlsSession::Step::kDone);
    EXPECT_EQ(step(*server, *client), TlsSession::Step::kDone);
  }
  static TlsSession::Step step(TlsSession& from, TlsSession& to) {
    to.feed(from.output().bytes());
    TlsSession::Step result = to.handshake();
    to.feed({});
    from.output_sent(from.output().bytes().size());
    return result;
  }

  std::unique_ptr<TlsSession> client;
  std::unique_ptr<TlsSession> server;
};

TEST(TlsSession, KeepsNoBufferOnceItsOutputHasBeenSent) {
  for (int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    SessionPair pair(version);
    EXPECT_EQ(pair.server->output().bytes().data(), nullptr);
    pair.server->keep(std::vector<uint8_t>(80'000));
    pair.server->output_sent(80'000);
    EXPECT_EQ(pair.server->output().bytes().data(), nullptr);
  }
}

TEST(TlsSession, ErasesTheKeySharesAfterTheHandshake) {
  SessionPair pair(TLS1_3_VERSION);
  for (int command : {SSL_CTRL_GET_TMP_KEY, SSL_CTRL_GET_PEER_TMP_KEY}) {
    EVP_PKEY* found = nullptr;
    ASSERT_EQ(SSL_ctrl(pair.server->ssl(), command, 0, &found), 1);
    EvpKey key(found);
    EXPECT_EQ(EVP_PKEY_get0_provider(key.get()), nullptr);
  }
}

}  // namespace
}  // namespace pelton::tls_session_test
