// ListenerTls: a listener's TLS as it was loaded from its configuration and its files; and the loading.
//
// Immutable; shared by shards through its context. Loading computes: for start-up and helper threads.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/ssl_texts.h"
#include "broker/security/tls/principal_mapping.h"
#include "broker/security/tls/store_files.h"
#include "broker/security/tls/tls_fault.h"
#include "reactor/base/result.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

struct ListenerTls {
  std::shared_ptr<const TlsContext> context;
  std::shared_ptr<const PrincipalMapping> principals;
  SslTexts texts;  // what it was made from
  TlsDigest digest;
  std::vector<std::string> warnings;  // Sentences about entries and settings that do not take effect.
  std::shared_ptr<const TlsContext> as_client{};  // See context_for_renewal_check().

  int64_t expires_s() const;  // Unix time at which the first of the listener's certificates expires
};

// Fails unless the listener can complete a handshake.
Result<ListenerTls, TlsFault> load_listener_tls(const SslTexts& texts, const StoreFiles& files);

// What is sound and yet wrong at `now_s` (Unix time): a certificate that has ended, or has not begun. A sentence.
std::optional<std::string> validity_warning(const ListenerTls& tls, std::string_view listener, int64_t now_s);

// Subject and end of each certificate, for the log.
std::string description_of(const ListenerTls& tls);

// Whether connections can be given `next` after `now`: Apache Kafka's rule of the names in a certificate, which guards
// against the file of another host (ssl.allow.dn.changes, ssl.allow.san.changes). An expired certificate never replaces
// one that has not expired.
Result<void, TlsFault> check_replacement(const ListenerTls& now, const ListenerTls& next);

}  // namespace pelton::broker
