// Pairs each private key of a keystore with its certificate and chain, whatever the format and order of the file.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "reactor/tls/key_store.h"
#include "reactor/tls/tls_context.h"

namespace pelton {

struct KeyEntry {
  std::string label;  // Names the entry in messages.
  TlsIdentity identity;
};

// Returns the entries in the order of their keys. A key without a certificate is omitted, with a line in `warnings`.
// Where several certificates fit, one that is valid at `now_s` is preferred.
std::vector<KeyEntry> key_entries_of(const KeyStore& store, int64_t now_s, std::vector<std::string>& warnings);

}  // namespace pelton
