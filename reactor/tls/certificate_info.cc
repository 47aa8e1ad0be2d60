#include "reactor/tls/certificate_info.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <ctime>

#include "reactor/base/printable.h"
#include "reactor/tls/subject_name.h"

namespace pelton {
namespace {

int64_t epoch_seconds(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

}  // namespace

Certificate share(const Certificate& certificate) {
  X509_up_ref(certificate.get());
  return Certificate(certificate.get());
}

EvpKey share(const EvpKey& key) {
  EVP_PKEY_up_ref(key.get());
  return EvpKey(key.get());
}

int key_type(const X509* certificate) { return EVP_PKEY_get_base_id(X509_get0_pubkey(certificate)); }

int64_t not_after_s(const X509* certificate) { return epoch_seconds(X509_get0_notAfter(certificate)); }

int64_t not_before_s(const X509* certificate) { return epoch_seconds(X509_get0_notBefore(certificate)); }

std::string utc_date(int64_t seconds) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

std::optional<std::string> validity_problem(const X509* certificate, int64_t now_s) {
  int64_t begins = not_before_s(certificate);
  int64_t ends = not_after_s(certificate);
  if (now_s >= ends) return "expired on " + utc_date(ends);
  if (now_s < begins) return "is not valid before " + utc_date(begins);
  return std::nullopt;
}

bool allows_server_use(X509* certificate) {
  return X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1 &&
         (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) != 0;
}

bool allows_client_use(X509* certificate) { return X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) == 1; }

std::string certificate_label(const X509* certificate) {
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  const char* type = EVP_PKEY_get0_type_name(key);
  return fmt::format("{} ({}, {} bits)", printable(subject_name(certificate)), type != nullptr ? type : "unknown type",
                     EVP_PKEY_get_bits(key));
}

}  // namespace pelton
