// The server side of a SASL mechanism. It knows tokens and users, and nothing of requests or sockets.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/common/connection_info.h"
#include "reactor/base/bytes.h"

namespace pelton::broker {
struct BrokerShard;
}

namespace pelton::broker::sasl {

struct Step {
  enum class Kind : uint8_t { kChallenge, kSuccess, kFailure };

  Kind kind = Kind::kFailure;
  std::string token;    // It is sent to the client after kChallenge and kSuccess.
  std::string user;     // It is the authenticated name, or after kFailure the claimed one if that is known.
  std::string message;  // After kFailure it is sent to the client, so it must not reveal whether the user exists.
  std::string reason;   // After kFailure it goes to the audit log.
  std::optional<int64_t> expires_ms;  // The credential is valid until this wall-clock time.
  std::string token_owner;            // After a login with a delegation token, it is the principal, with its type.
  bool has_token = true;              // If it is false, a success sends no frame after SaslHandshake version 0.
};

// One authentication of one connection. It belongs to the connection's shard.
class Exchange {
 public:
  using Callback = std::move_only_function<void(Step step)>;

  virtual ~Exchange() = default;
  // Handles the client's next token, which is valid only during the call. `done` runs once, inside the call or later,
  // and may destroy the exchange. It never runs after the exchange has been destroyed, which is allowed at any time.
  virtual void step(Bytes token, Callback done) = 0;
};

// A mechanism as one listener has configured it. All shards share it.
class Mechanism {
 public:
  virtual ~Mechanism() = default;
  [[nodiscard]] virtual std::unique_ptr<Exchange> start(BrokerShard& here, const ConnectionInfo& connection) const = 0;
  // Returns whether the users come from the configuration, which has none.
  [[nodiscard]] virtual bool lacks_configured_users() const { return false; }
  // Returns false if the users come from the catalog, which has none at present.
  [[nodiscard]] virtual bool has_users(const BrokerShard& /*here*/) const { return true; }
};

}  // namespace pelton::broker::sasl
