// Selects the keys that a listener presents, and proves with handshakes in memory that each of them works.
//
// Like Java, a listener presents one key of each type, and each client gets a type that it supports. Of several keys
// of one type, the first one that works is used. A certificate that clients would reject, because of its dates or its
// key usage, is used only if no other key works.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/tls/key_entries.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

// `common` holds all settings except keys. Unused keys and unusable TLS versions are reported in `warnings`. If no key
// works, the error gives the reason for each.
Result<std::shared_ptr<const TlsContext>, std::string> make_server_context(const TlsSettings& common,
                                                                           const std::vector<KeyEntry>& entries,
                                                                           int64_t now_s,
                                                                           std::vector<std::string>& warnings);

}  // namespace pelton::broker
