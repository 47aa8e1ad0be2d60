// The TLS and SASL settings with which a broker in a cluster connects to other nodes. As in Apache Kafka, they are the
// settings of the controller listener and of the inter-broker listener.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/security/sasl/sasl_setup.h"
#include "broker/security/tls/store_files.h"
#include "client/config/client_config.h"
#include "client/config/kerberos_login.h"
#include "reactor/base/result.h"

namespace pelton::broker {

enum class PeerListener : uint8_t { kController, kInterBroker };

// Everything that the settings for one listener are built from. Equal sources give equal settings.
struct PeerSource {
  // It reads the stores, so it must not run on a shard.
  static PeerSource read(const BrokerConfig& config, const sasl::SaslSetup& setup, PeerListener kind);
  bool operator==(const PeerSource&) const = default;
  // Keeps the PLAIN login of `previous` if the listener, which has its users from `opened`, accepts only that one. The
  // listeners of the other brokers have not taken over new users either.
  void keep_accepted_login(const PeerSource& previous, const BrokerConfig& opened, const sasl::SaslSetup& setup);

  std::string listener;
  bool tls = false;
  bool sasl = false;
  bool verify_host_name = true;
  client::Properties::Map properties;  // They have the names that the client library reads.
  TlsDigest stores{};
  RevocationSettings revocation;
  std::optional<client::detail::KerberosSettings> kerberos;  // With GSSAPI, it replaces the SASL properties.
  std::string error;
};

// It never changes, and all shards share it.
struct PeerSettings {
  // It blocks. The error is a sentence for the operator and holds no secret.
  static Result<std::shared_ptr<const PeerSettings>, std::string> load(const PeerSource& source);
  // Returns the subject of the client certificate, or an empty text.
  [[nodiscard]] std::string subject() const;
  [[nodiscard]] bool has_expired_certificate() const;

  PeerSource source;
  client::detail::ClientConfig config;  // Only its TLS and SASL fields are set.
};

// The index is a PeerListener. An entry is null for a plaintext listener, and on a single node.
using AllPeerSettings = std::array<std::shared_ptr<const PeerSettings>, 2>;

// Loads the settings at startup. It blocks.
Result<AllPeerSettings, std::string> load_peer_settings(const BrokerConfig& config, const sasl::SaslSetup& setup);

}  // namespace pelton::broker
