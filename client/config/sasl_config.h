// Reads the sasl.* properties. No message repeats a password or a token.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/config/property_reader.h"
#include "pelton/oauth.h"

namespace pelton::client::detail {

class KerberosLogin;

enum class SaslMechanism { kPlain, kScramSha256, kScramSha512, kOAuthBearer, kGssapi };

std::string_view mechanism_name(SaslMechanism mechanism);

struct SaslConfig {
  SaslMechanism mechanism = SaslMechanism::kPlain;
  std::string username;
  std::string password;
  TokenCallback token_callback;                   // This is the application's callback, or it reads the token file.
  std::map<std::string, std::string> extensions;  // These are the options extension_* of sasl.jaas.config.
  bool is_delegation_token = false;               // The user name and the password are a token's id and HMAC.
  std::string backslash_hint;                     // It may explain a rejected login.
  std::shared_ptr<KerberosLogin> kerberos{};      // It is null unless the mechanism is GSSAPI.
};

// Returns nothing if SASL is not `enabled`.
std::optional<SaslConfig> read_sasl_config(PropertyReader& reader, bool enabled, TokenCallback token_callback);

// Returns whether RFC 7628 allows this extension in an OAUTHBEARER message.
bool is_valid_extension(std::string_view name, std::string_view value);

}  // namespace pelton::client::detail
