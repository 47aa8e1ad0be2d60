// The server side of one GSSAPI login (RFC 4752), without a security layer.
//
// Each login reads the keytab again, so a replaced file takes effect at once. The KDC is never contacted. The calls
// block, but the destructor reads no file. One thread at a time may use an Acceptor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/security/kerberos/name_rules.h"
#include "broker/security/sasl/mechanism.h"
#include "proto/kerberos/gss.h"

namespace pelton::broker::kerberos {

struct AcceptorSettings {
  std::string principal;  // "*" accepts every principal of the keytab.
  std::string keytab;     // It is empty for the default keytab.
  NameRules rules;
};

// Loads the library, and fails unless the keytab has a key of the principal.
Result<proto::kerberos::Credential, std::string> acquire_credential(const AcceptorSettings& settings);

class Acceptor {
 public:
  explicit Acceptor(std::shared_ptr<const AcceptorSettings> settings) : settings_(std::move(settings)) {}

  // Do not call it again after a success or a failure.
  sasl::Step step(std::string_view token);

 private:
  enum class Awaited : uint8_t { kTicket, kAcknowledgement, kLayerChoice };

  sasl::Step accept_ticket(std::string_view token);
  // Sets context_ and client_, and returns the token for the client.
  Result<std::string, proto::kerberos::Failure> establish(const proto::kerberos::Credential& credential,
                                                          std::string_view token);
  sasl::Step offer_layers();
  sasl::Step finish(std::string_view token);
  sasl::Step challenge(std::string token, Awaited next);
  [[nodiscard]] sasl::Step failure(std::string reason) const;

  std::shared_ptr<const AcceptorSettings> settings_;
  Awaited awaited_ = Awaited::kTicket;
  proto::kerberos::SecurityContext context_;
  std::string client_;  // The client's principal, once its ticket has been accepted.
};

}  // namespace pelton::broker::kerberos
