// Tests which connections of another broker count as a sign that it runs.
#include "broker/core/shard/inbound_peers.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::broker::inbound_peers_test {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;

TEST(InboundPeers, AConnectionCountsFor15SecondsAfterEachRequest) {
  InboundPeers peers;
  const InboundPeers::Token token = peers.hold(1, 7);
  token->note_request(kSecond);
  EXPECT_TRUE(peers.is_connected(1, 7, (16 * kSecond) - 1));
  EXPECT_FALSE(peers.is_connected(1, 7, 16 * kSecond));
  token->note_request(20 * kSecond);
  EXPECT_TRUE(peers.is_connected(1, 7, 34 * kSecond));
}

TEST(InboundPeers, ALaterRequestDoesNotShortenALongPoll) {
  InboundPeers peers;
  const InboundPeers::Token token = peers.hold(1, 7);
  token->note_request(25 * kSecond);
  token->note_request(kSecond);
  EXPECT_TRUE(peers.is_connected(1, 7, 39 * kSecond));
}

TEST(InboundPeers, TheRequestsOfEndedConnectionsDoNotRenewAnother) {
  InboundPeers peers;
  const InboundPeers::Token silent = peers.hold(1, 7);
  silent->note_request(0);
  for (int i = 0; i < 100; ++i) peers.hold(1, 7)->note_request(10 * kSecond);
  EXPECT_TRUE(peers.is_connected(1, 7, 14 * kSecond));
  EXPECT_FALSE(peers.is_connected(1, 7, 15 * kSecond));
}

TEST(InboundPeers, AConnectionCountsOnlyForItsBrokerAndEpoch) {
  InboundPeers peers;
  const InboundPeers::Token token = peers.hold(1, 7);
  token->note_request(0);
  EXPECT_FALSE(peers.is_connected(1, 8, 0));
  EXPECT_FALSE(peers.is_connected(2, 7, 0));
}

}  // namespace
}  // namespace pelton::broker::inbound_peers_test
