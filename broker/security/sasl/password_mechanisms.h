// The mechanisms that verify passwords: PLAIN and SCRAM.
//
// Each step hashes a few short messages and completes inside the call. A client cannot tell an unknown user from a
// wrong password.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "broker/security/sasl/mechanism.h"
#include "proto/sasl/jaas.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::broker::sasl {

// Longer messages fail without being hashed.
inline constexpr size_t kMaxPasswordMessageBytes = 8'192;

// The users are the options user_NAME="PASSWORD" of the entries. The first entry that has a user counts.
std::shared_ptr<const Mechanism> make_plain(std::span<const proto::sasl::JaasEntry> entries);

// The users are those of the shard's catalog at the time of each login.
std::shared_ptr<const Mechanism> make_scram(proto::sasl::ScramHash hash);

// Returns a failure that reports the reason to the client. The reason must not depend on the stored users.
inline Step invalid_message(std::string_view user, std::string reason) {
  return {.user = std::string(user), .message = "Authentication failed: " + reason, .reason = std::move(reason)};
}

// Returns a failure that reports the reason only to the audit log.
inline Step invalid_credentials(std::string_view user, std::string reason) {
  return {.user = std::string(user),
          .message = "Authentication failed: Invalid username or password",
          .reason = std::move(reason)};
}

}  // namespace pelton::broker::sasl
