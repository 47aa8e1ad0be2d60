// Parses certificate revocation lists (CRLs, RFC 5280) and decides which of them apply to a certificate.
//
// The functions are pure. Only status_in() is cheap enough for a shard.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/tls/revocation.h"

namespace pelton::broker {

// The contents of one file or download. It never changes.
struct CrlBundle {
  std::string bytes;
  std::vector<std::unique_ptr<X509_CRL, FreeWith<X509_CRL_free>>> lists;
};

// Accepts one or more lists, as PEM or DER. Returns `previous` if it has the same bytes.
Result<std::shared_ptr<const CrlBundle>, std::string> parse_crls(std::string bytes,
                                                                 std::shared_ptr<const CrlBundle> previous = nullptr);

// The lists of a bundle that apply to a certificate.
struct CrlSelection {
  std::shared_ptr<const CrlBundle> bundle;
  std::vector<X509_CRL*> lists;
};

// Selects the complete lists that `issuer` has signed and whose scope includes `certificate`.
CrlSelection select_crls(std::shared_ptr<const CrlBundle> bundle, X509* certificate, X509* issuer);
// Returns kUnknown if none of the lists is valid at `now_s` (Unix time).
RevocationStatus status_in(const CrlSelection& selection, const X509* certificate, int64_t now_s);

// Returns the URLs of the certificate's CRL distribution points.
std::vector<std::string> distribution_urls(const X509* certificate);

}  // namespace pelton::broker
