#include "reactor/tls/tls_session.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::tls_session_test {
namespace {



struct SlowKeyTest : testing::Test {
  // The client's first message.
  std::vector<uint8_t> hello(int version) {
    context.reset(SSL_CTX_new(TLS_client_method()));
    SSL_CTX_set_max_proto_version(context.get(), version);
    client.reset(SSL_new(context.get()));
    SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(client.get());
    SSL_do_handshake(client.get());
    std::vector<uint8_t> bytes(4096);
    int size = BIO_read(SSL_get_wbio(client.get()), bytes.data(), static_cast<int>(bytes.size()));
    bytes.resize(static_cast<size_t>(std::max(size, 0)));
    return bytes;
  }

  // Whether a step may be slow: the first, and the one after it.
  std::pair<bool, bool> slow_steps(EvpKey key, int version) {
    test::Identity broker = test::make_identity("broker", std::move(key));
    TlsSession session(*TlsContext::make(test::settings_of(broker)), -1, false);
    std::vector<uint8_t> first = hello(version);
    session.feed(first);
    bool slow = session.signs_slowly();
    EXPECT_EQ(session.handshake(), TlsSession::Step::kReceive);
    return {slow, session.signs_slowly()};
  }

  std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context;
  std::unique_ptr<SSL, FreeWith<SSL_free>> client;
};

TEST_F(SlowKeyTest, OnlyTheStepThatSignsIsSlow) {
  EXPECT_EQ(slow_steps(test::make_rsa_key(), TLS1_3_VERSION), std::pair(true, false));
  EXPECT_EQ(slow_steps(test::make_ec_key(), TLS1_3_VERSION), std::pair(false, false));
}

// With TLS 1.2 the key may be needed again, to decrypt what the client sends.
TEST_F(SlowKeyTest, BothAreWithTls12) {
  EXPECT_EQ(slow_steps(test::make_rsa_key(), TLS1_2_VERSION), std::pair(true, true));
}

}  // namespace
}  // namespace pelton::tls_session_test
