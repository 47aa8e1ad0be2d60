// Reads the entries of a JKS keystore or truststore. Callers use read_key_store(), which detects the format.
//
// OpenSSL has no JKS reader, so this code verifies the file's digest itself before OpenSSL sees any part.
#pragma once

#include <string_view>

#include "reactor/base/result.h"
#include "reactor/tls/key_store.h"

namespace pelton {

inline constexpr std::string_view kJksMagic = "\xFE\xED\xFE\xED";

Result<KeyStore, StoreFault> read_jks_store(std::string_view bytes, const StorePasswords& passwords, StoreUse use);

}  // namespace pelton
