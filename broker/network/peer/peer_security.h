// PeerSecurity: the TLS and SASL settings with which one shard connects to other nodes.
//
// On the catalog's shard it also watches the stores and the dynamic configuration, and sends changed settings to every
// shard. An established connection keeps the settings that it began with.
#pragma once

#include <array>
#include <memory>

#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer_settings.h"
#include "broker/security/sasl/sasl_shard.h"
#include "client/net/connection.h"

namespace pelton::broker {

class PeerShard;
struct BrokerShard;

class PeerSecurity {
 public:
  PeerSecurity(BrokerShard& here, const Sharded<PeerShard>& all, sasl::SaslShard& sasl);
  ~PeerSecurity();

  // Call it on every shard before the first connection attempt, after SaslShard::use().
  void start(const AllPeerSettings& settings);
  // Sets the current TLS settings before a connection attempt.
  void apply(PeerListener listener, client::detail::ClientConfig& config) const;
  // Returns null if the listener does not use SASL.
  std::unique_ptr<client::detail::Authenticator> authenticator(PeerListener listener);

 private:
  struct Current;
  class Login;
  class Watch;

  void use(PeerListener listener, std::shared_ptr<const PeerSettings> settings);

  BrokerShard& here_;
  const Sharded<PeerShard>& all_;
  sasl::SaslShard& sasl_;
  // The index of both arrays is a PeerListener.
  std::array<std::shared_ptr<Current>, 2> current_;
  std::array<std::unique_ptr<Watch>, 2> watches_;
};

}  // namespace pelton::broker
