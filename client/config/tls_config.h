// Reads the ssl.* properties of a client.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "client/config/property_reader.h"

namespace pelton {
class RevocationChecker;
class TlsContext;
}  // namespace pelton

namespace pelton::client::detail {

// Asks for every ssl.* property except ssl.endpoint.identification.algorithm. If TLS is enabled, it also reads the
// stores from disk. Returns null if TLS is not enabled, or after it has called reader.fail().
std::shared_ptr<const TlsContext> read_tls_config(PropertyReader& reader, bool enabled,
                                                  const std::shared_ptr<RevocationChecker>& revocation = nullptr);

// Returns the trusted certificates. The text is empty if no truststore is set, or after a call of reader.fail().
std::string read_truststore_as_pem(PropertyReader& reader);

// Returns whether a value of ssl.cipher.suites has librdkafka's syntax and not Java's.
bool is_openssl_cipher_list(std::string_view value);

}  // namespace pelton::client::detail
