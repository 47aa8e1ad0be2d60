#include "broker/security/tls/crl.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <utility>

namespace pelton::broker {
namespace {

// The JDK allows the same difference between the clocks of the CA and the broker.
constexpr int64_t kCrlClockSkewS = 900;

using DistributionPoints = std::unique_ptr<CRL_DIST_POINTS, FreeWith<CRL_DIST_POINTS_free>>;

DistributionPoints distribution_points(const X509* certificate) {
  return DistributionPoints(
      static_cast<CRL_DIST_POINTS*>(X509_get_ext_d2i(certificate, NID_crl_distribution_points, nullptr, nullptr)));
}

void append_full_names(const DIST_POINT_NAME* point, std::vector<GENERAL_NAME*>& names) {
  if (point == nullptr || point->type != 0) return;
  for (int i = 0; i < sk_GENERAL_NAME_num(point->name.fullname); ++i)
    names.push_back(sk_GENERAL_NAME_value(point->name.fullname, i));
}

std::vector<GENERAL_NAME*> full_names(const DistributionPoints& points) {
  std::vector<GENERAL_NAME*> names;
  for (int i = 0; i < sk_DIST_POINT_num(points.get()); ++i)
    append_full_names(sk_DIST_POINT_value(points.get(), i)->distpoint, names);
  return names;
}

// A CA can split its lists. A certificate that is missing from the wrong part may still be revoked.
bool is_in_scope(const X509_CRL* list, X509* certificate) {
  int critical = 0;
  std::unique_ptr<ISSUING_DIST_POINT, FreeWith<ISSUING_DIST_POINT_free>> scope(
      static_cast<ISSUING_DIST_POINT*>(X509_CRL_get_ext_d2i(list, NID_issuing_distribution_point, &critical, nullptr)));
  if (scope == nullptr) return critical == -1;  // Other values mean that the extension is malformed or repeated.
  if (scope->indirectCRL > 0 || scope->onlyattr > 0 || scope->onlysomereasons != nullptr) return false;
  bool is_ca = (X509_get_extension_flags(certificate) & EXFLAG_CA) != 0;
  if ((is_ca ? scope->onlyuser : scope->onlyCA) > 0) return false;
  if (scope->distpoint == nullptr) return true;
  std::vector<GENERAL_NAME*> covered;
  append_full_names(scope->distpoint, covered);
  const DistributionPoints points = distribution_points(certificate);
  const std::vector<GENERAL_NAME*> own = full_names(points);
  auto same = [](GENERAL_NAME* a, GENERAL_NAME* b) { return GENERAL_NAME_cmp(a, b) == 0; };
  return std::ranges::find_first_of(own, covered, same) != own.end();
}

bool has_only_known_extensions(X509_CRL* list) {
  for (int i = 0; i < X509_CRL_get_ext_count(list); ++i) {
    X509_EXTENSION* extension = X509_CRL_get_ext(list, i);
    int id = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    if (id == NID_delta_crl) return false;
    if (X509_EXTENSION_get_critical(extension) != 0 && id != NID_issuing_distribution_point) return false;
  }
  STACK_OF(X509_REVOKED)* entries = X509_CRL_get_REVOKED(list);
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    if (X509_REVOKED_get_ext_by_critical(sk_X509_REVOKED_value(entries, i), 1, -1) >= 0) return false;
  }
  return true;
}

bool is_current(const X509_CRL* list, int64_t now_s) {
  const ASN1_TIME* next_update = X509_CRL_get0_nextUpdate(list);
  std::time_t latest = now_s + kCrlClockSkewS;
  std::time_t earliest = now_s - kCrlClockSkewS;
  return next_update != nullptr && X509_cmp_time(X509_CRL_get0_lastUpdate(list), &latest) < 0 &&
         X509_cmp_time(next_update, &earliest) > 0;
}

}  // namespace

Result<std::shared_ptr<const CrlBundle>, std::string> parse_crls(std::string bytes,
                                                                 std::shared_ptr<const CrlBundle> previous) {
  if (previous != nullptr && previous->bytes == bytes) return previous;
  auto bundle = std::make_shared<CrlBundle>(std::move(bytes));
  const std::string& text = bundle->bytes;
  const bool is_pem = text.contains("-----BEGIN X509 CRL-----");
  std::unique_ptr<BIO, FreeWith<BIO_free>> input(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  ERR_clear_error();
  bool complete = true;
  while (BIO_ctrl_pending(input.get()) > 0) {
    // The last argument is an empty password, which keeps OpenSSL from prompting for one.
    X509_CRL* list = is_pem ? PEM_read_bio_X509_CRL(input.get(), nullptr, nullptr, const_cast<char*>(""))
                            : d2i_X509_CRL_bio(input.get(), nullptr);
    if (list == nullptr) {
      complete = is_pem && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
      break;
    }
    bundle->lists.emplace_back(list);
    // OpenSSL would otherwise sort the entries during the first lookup, which runs on a shard.
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list));
  }
  ERR_clear_error();
  if (!complete || bundle->lists.empty()) return std::unexpected("it is not a complete revocation list in PEM or DER");
  return bundle;
}

CrlSelection select_crls(std::shared_ptr<const CrlBundle> bundle, X509* certificate, X509* issuer) {
  CrlSelection selection{.bundle = std::move(bundle), .lists = {}};
  if ((X509_get_key_usage(issuer) & KU_CRL_SIGN) == 0) return selection;
  for (const auto& each : selection.bundle->lists) {
    X509_CRL* list = each.get();
    if (X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_issuer_name(certificate)) == 0 &&
        is_in_scope(list, certificate) && has_only_known_extensions(list) &&
        X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1)
      selection.lists.push_back(list);
  }
  ERR_clear_error();
  return selection;
}

RevocationStatus status_in(const CrlSelection& selection, const X509* certificate, int64_t now_s) {
  RevocationStatus status = RevocationStatus::kUnknown;
  for (X509_CRL* list : selection.lists) {
    if (!is_current(list, now_s)) continue;
    X509_REVOKED* entry = nullptr;
    if (X509_CRL_get0_by_serial(list, &entry, X509_get0_serialNumber(certificate)) != 0)
      return RevocationStatus::kRevoked;
    status = RevocationStatus::kGood;
  }
  return status;
}

std::vector<std::string> distribution_urls(const X509* certificate) {
  std::vector<std::string> urls;
  const DistributionPoints points = distribution_points(certificate);
  for (const GENERAL_NAME* name : full_names(points)) {
    if (name->type != GEN_URI) continue;
    const ASN1_IA5STRING* url = name->d.uniformResourceIdentifier;
    urls.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(url)),
                      static_cast<size_t>(ASN1_STRING_length(url)));
  }
  return urls;
}

}  // namespace pelton::broker
