#include "broker/network/net/tls_connections.h"

#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

namespace pelton::broker::tls_connections_test {
namespace {

TEST(TlsConnectionsTest, OnlyAnAlertIsTheClientsRefusal) {
  EXPECT_EQ(tls_failure(SSL_R_TLSV1_ALERT_UNKNOWN_CA), TlsFailure::kClient);
  EXPECT_EQ(tls_failure(SSL_AD_REASON_OFFSET + 255), TlsFailure::kClient);
  for (int common : {ERR_R_MALLOC_FAILURE, ERR_R_INTERNAL_ERROR})
    EXPECT_EQ(tls_failure(common), TlsFailure::kOther) << common;
}

TEST(TlsConnectionsTest, CountsWhatIsOpenByItsKind) {
  TlsConnections connections;
  TlsFacts kernel{.protocol = "TLSv1.3", .cipher = "one", .path = TlsPath::kKernel, .server_name = "a"};
  TlsFacts user_space = kernel;
  user_space.path = TlsPath::kUserSpace;
  for (const TlsFacts* facts : {&kernel, &kernel, &user_space}) connections.begins(facts);
  connections.ends(&kernel);
  connections.begins(nullptr);
  connections.ends(nullptr);
  ASSERT_EQ(connections.open.kinds.size(), 2u);
  for (const auto& kind : connections.open.kinds) EXPECT_EQ(kind.connections, 1u) << name(kind.path);
}

}  // namespace
}  // namespace pelton::broker::tls_connections_test
