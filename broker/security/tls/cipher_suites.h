// From Apache Kafka's ssl.enabled.protocols, ssl.protocol and ssl.cipher.suites, with Java's names, to what OpenSSL is
// told. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "broker/core/config/ssl_texts.h"
#include "broker/security/tls/tls_fault.h"
#include "reactor/base/result.h"

namespace pelton::broker {

struct TlsVersions {
  int min;  // TLS1_2_VERSION or TLS1_3_VERSION
  int max;
  std::string ciphers;       // for TLS 1.2, OpenSSL's names; empty: the default
  std::string ciphersuites;  // for TLS 1.3
  std::vector<std::string> warnings;  // Sentences about obsolete names, which are skipped.
};

// A version that none of the configured suites belongs to is not offered, as with Java.
Result<TlsVersions, TlsFault> tls_versions(const SslTexts& texts);

}  // namespace pelton::broker
