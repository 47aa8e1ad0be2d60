#include "broker/security/tls/cipher_suites.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/ssl.h>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/keys.h"
#include "reactor/tls/cipher_names.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kProtocols = "ssl.enabled.protocols";
constexpr std::string_view kProtocol = "ssl.protocol";
constexpr std::string_view kSuites = "ssl.cipher.suites";

std::unexpected<TlsFault> fail(const SslTexts& texts, std::string_view key, std::string_view why) {
  return std::unexpected(TlsFault{texts.at(key).name, texts.complaint(key, why)});
}

std::string why_unknown(const std::string& name, const std::vector<CipherSuite>& suites) {
  if (auto found = std::ranges::find(suites, name, &CipherSuite::openssl); found != suites.end())
    return fmt::format("{} is an OpenSSL name; use the standard name {}", name, found->standard);
  std::vector<std::string_view> names;
  for (const CipherSuite& suite : suites) names.push_back(suite.standard);
  std::string_view near = suggest_key(name, names);
  if (!near.empty()) return fmt::format("unknown cipher suite {}; did you mean {}?", name, near);
  return fmt::format("cipher suite {} is unknown; a widely supported suite is "
                     "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
                     name);
}

void warn_of_obsolete(const SslTexts& texts, std::string_view key, const std::vector<std::string>& names,
                      TlsVersions& versions) {
  if (names.empty()) return;
  versions.warnings.push_back(texts.complaint(key, fmt::format("obsolete and not used: {}", fmt::join(names, ", "))));
}

Result<void, TlsFault> read_protocols(const SslTexts& texts, TlsVersions& versions) {
  bool has_1_2 = false, has_1_3 = false;
  std::vector<std::string> obsolete;
  for (const std::string& name : split_list(texts.value(kProtocols))) {
    if (name == "TLSv1.2") has_1_2 = true;
    else if (name == "TLSv1.3") has_1_3 = true;
    else if (is_obsolete_protocol(name)) obsolete.push_back(name);
    else return fail(texts, kProtocols, fmt::format("{} is not supported; use TLSv1.2 or TLSv1.3", name));
  }
  if (!obsolete.empty() && !has_1_2 && !has_1_3)
    return fail(texts, kProtocols, "all of these versions are obsolete; add TLSv1.2 or TLSv1.3");
  warn_of_obsolete(texts, kProtocols, obsolete, versions);
  // Java accepts the name of an SSLContext in any case.
  std::string newest(trimmed(texts.value(kProtocol)));
  for (char& c : newest)
    c = c == 'v' || c == 'V' ? 'v' : to_upper(c);
  bool is_obsolete = newest == "SSL" || is_obsolete_protocol(newest);
  if (is_obsolete) warn_of_obsolete(texts, kProtocol, {newest}, versions);
  if (!is_obsolete && newest != "TLS" && newest != "TLSv1.2" && newest != "TLSv1.3")
    return fail(texts, kProtocol,
                "must be TLSv1.3, TLSv1.2 or TLS; use ssl.enabled.protocols to choose the enabled versions");
  if (!has_1_2 && !has_1_3) has_1_2 = true, has_1_3 = newest != "TLSv1.2";
  versions.min = has_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION;
  versions.max = has_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION;
  return {};
}

}  // namespace

Result<TlsVersions, TlsFault> tls_versions(const SslTexts& texts) {
  TlsVersions versions{};
  if (auto done = read_protocols(texts, versions); !done) return std::unexpected(done.error());
  std::vector<std::string> names = split_list(texts.value(kSuites));
  if (names.empty()) return versions;
  std::vector<CipherSuite> suites = known_cipher_suites();
  std::vector<std::string> obsolete;
  for (const std::string& name : names) {
    auto found = std::ranges::find(suites, name, &CipherSuite::standard);
    if (found != suites.end()) found->append_to(found->for_1_3 ? versions.ciphersuites : versions.ciphers);
    else if (is_obsolete_cipher_suite(name)) obsolete.push_back(name);
    else return fail(texts, kSuites, why_unknown(name, suites));
  }
  if (obsolete.size() == names.size())
    return fail(texts, kSuites, "all of these cipher suites are obsolete; remove the key to use the secure ones");
  warn_of_obsolete(texts, kSuites, obsolete, versions);
  if (versions.ciphers.empty()) versions.min = TLS1_3_VERSION;
  if (versions.ciphersuites.empty()) versions.max = TLS1_2_VERSION;
  if (versions.min > versions.max)
    return fail(texts, kSuites, fmt::format("none of these cipher suites can be used with {}={}",
                                            texts.at(kProtocols).name, texts.value(kProtocols)));
  return versions;
}

}  // namespace pelton::broker
