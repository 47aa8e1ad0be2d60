// TokenLogin: the rest of a SCRAM exchange whose first message has the extension tokenauth=true.
//
// The user is the id of a delegation token. An id cannot be guessed, so an unknown one needs no decoy credential.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "broker/core/metadata/token_store.h"
#include "broker/security/sasl/mechanism.h"
#include "proto/sasl/scram.h"

namespace pelton::broker::sasl {

class TokenLogin {
 public:
  TokenLogin(BrokerShard& here, proto::sasl::ScramHash hash, proto::sasl::ScramClientFirst first);
  TokenLogin(const TokenLogin&) = delete;
  TokenLogin& operator=(const TokenLogin&) = delete;
  ~TokenLogin();

  // `done` follows the rules of Exchange::step().
  void challenge(const ConnectionInfo& connection, Exchange::Callback done);
  // Call this only after a successful challenge.
  [[nodiscard]] Step verify(std::string_view message) const;

 private:
  struct Derivation;

  // The error is the reason for the audit log.
  [[nodiscard]] Result<std::shared_ptr<const StoredToken>, std::string> find_token() const;
  void on_derived(const proto::sasl::ScramCredential& credential);

  BrokerShard& here_;
  proto::sasl::ScramHash hash_;
  proto::sasl::ScramClientFirst first_;
  Exchange::Callback done_;
  std::shared_ptr<Derivation> derivation_;
  std::optional<proto::sasl::ScramServer> server_;
};

}  // namespace pelton::broker::sasl
