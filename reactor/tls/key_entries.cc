#include "reactor/tls/key_entries.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "reactor/base/printable.h"
#include "reactor/tls/certificate_info.h"

namespace pelton {
namespace {

constexpr size_t kMaxChainLength = 32;

// A higher rank is better, and a certificate without a rank does not fit.
using Rank = std::optional<std::pair<bool, bool>>;

// Returns the first certificate of the highest rank, or nullptr.
template <class RankOf>
const Certificate* best_certificate(const KeyStore& store, RankOf rank_of) {
  const Certificate* best = nullptr;
  Rank best_rank;
  for (const StoredCertificate& each : store.certificates) {
    Rank rank = rank_of(each);
    if (rank <= best_rank) continue;
    best = &each.certificate;
    best_rank = rank;
  }
  return best;
}

const Certificate* certificate_of(const StoredKey& key, const KeyStore& store, int64_t now_s) {
  return best_certificate(store, [&](const StoredCertificate& each) -> Rank {
    if (X509_check_private_key(each.certificate.get(), key.key.get()) != 1) return std::nullopt;
    return std::pair(!key.id.empty() && each.id == key.id, !validity_problem(each.certificate.get(), now_s));
  });
}

bool is_self_signed(X509* certificate) { return X509_self_signed(certificate, 0) == 1; }

// Several certificates can have the issuer's name: a CA may have been renewed, cross-signed or given a new key.
const Certificate* next_in_chain(const TlsIdentity& identity, const KeyStore& store, int64_t now_s) {
  X509* last = (identity.chain.empty() ? identity.certificate : identity.chain.back()).get();
  return best_certificate(store, [&](const StoredCertificate& each) -> Rank {
    X509* issuer = each.certificate.get();
    auto is_issuer = [&](const Certificate& other) { return X509_cmp(other.get(), issuer) == 0; };
    if (X509_check_issued(issuer, last) != X509_V_OK || is_issuer(identity.certificate) ||
        std::ranges::any_of(identity.chain, is_issuer))
      return std::nullopt;
    bool has_signed = X509_verify(last, X509_get0_pubkey(issuer)) == 1;
    bool valid = !validity_problem(issuer, now_s);
    // Only a valid cross-signed copy of a root leads further than the root.
    if (is_self_signed(last) && (!has_signed || !valid || is_self_signed(issuer))) return std::nullopt;
    return std::pair(has_signed, valid);
  });
}

}  // namespace

std::vector<KeyEntry> key_entries_of(const KeyStore& store, int64_t now_s, std::vector<std::string>& warnings) {
  std::vector<KeyEntry> entries;
  size_t number = 0;
  for (const StoredKey& key : store.keys) {
    ++number;
    std::string name =
        key.alias.empty() ? fmt::format("key {}", number) : fmt::format("key \"{}\"", printable(key.alias));
    const Certificate* certificate = certificate_of(key, store, now_s);
    if (certificate == nullptr) {
      warnings.push_back(name + " is not used, because no certificate matches it");
      continue;
    }
    TlsIdentity identity{.certificate = share(*certificate), .key = share(key.key), .chain = {}};
    while (identity.chain.size() < kMaxChainLength) {
      const Certificate* issuer = next_in_chain(identity, store, now_s);
      if (issuer == nullptr) break;
      identity.chain.push_back(share(*issuer));
    }
    entries.push_back({fmt::format("{} for {}", name, certificate_label(certificate->get())), std::move(identity)});
  }
  ERR_clear_error();
  return entries;
}

}  // namespace pelton
