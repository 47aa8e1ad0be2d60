// Reads the entries of a PKCS12 keystore or truststore. Callers use read_key_store(), which detects the format.
#pragma once

#include <string_view>

#include "reactor/base/result.h"
#include "reactor/tls/key_store.h"

namespace pelton {

Result<KeyStore, StoreFault> read_pkcs12_store(std::string_view bytes, const StorePasswords& passwords, StoreUse use);

}  // namespace pelton
