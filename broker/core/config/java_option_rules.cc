#include "broker/core/config/java_option_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/java_properties.h"
#include "broker/core/config/revocation_settings.h"
#include "reactor/tls/cipher_names.h"

namespace pelton::broker {
namespace {

bool is_among(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, name) > 0;
}

bool is_supported_option(const JavaOption& option) {
  if (option.kind == JavaOption::Kind::kSecurityProperty) return option.name == java::kCheckOnlyLeaf;
  if (option.name == java::kCheckRevocation || option.name == java::kEnableCrlDownloads)
    return equals_ignoring_case(option.value, "true") || equals_ignoring_case(option.value, "false");
  // The format of a store is detected from its contents, whatever trustStoreType says.
  return is_among(option.name,
                  {java::kTrustStore, java::kTrustStorePassword, "javax.net.ssl.trustStoreType", java::kJaasFile,
                   java::kAllowedLoginModules, java::kDisallowedLoginModules, java::kAllowedOauthUrls, "http.proxyHost",
                   "http.proxyPort", "https.proxyHost", "https.proxyPort", "proxyHost", "proxyPort", "socksProxyHost",
                   "socksProxyPort", "http.nonProxyHosts", java::kKrb5Conf});
}

bool concerns_security(const JavaOption& option) {
  if (option.kind != JavaOption::Kind::kSystemProperty) return true;
  std::string name = ascii_lowercase(option.name);
  constexpr std::string_view kWords[] = {"secur",        "ssl",
                                         "tls",          "jsse",
                                         "sasl",         "auth",
                                         "cert",         "crl",
                                         "ocsp",         "fips",
                                         "crypt",        "proxy",
                                         "socks",        "http",
                                         "java.net.",    "javax.net.",
                                         "krb",          "jaas",
                                         "login",        "trust",
                                         "serialfilter", "org.apache.kafka."};
  return std::ranges::any_of(kWords, [&](std::string_view word) { return name.contains(word); });
}

// Returns whether Pelton rejects the algorithm anyway. The list covers the defaults of the JDK.
bool is_always_disabled(std::string_view constraint) {
  std::string_view algorithm = constraint.substr(0, constraint.find(' '));
  if (size_t less = constraint.find("keySize < "); less != std::string_view::npos) {
    std::string_view digits = trimmed(constraint.substr(constraint.find('<', less) + 1));
    int bits = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), bits);
    return bits > 0 && bits <= least_key_bits(/*elliptic=*/algorithm == "EC");
  }
  return is_among(algorithm,
                  {"SSLv2",      "SSLv2Hello",   "SSLv3",          "TLSv1",      "TLSv1.1",  "DTLSv1.0", "RC4",
                   "DES",        "3DES_EDE_CBC", "anon",           "NULL",       "ECDH",     "MD2",      "MD5",
                   "MD5withRSA", "SHA1",         "rsa_pkcs1_sha1", "ecdsa_sha1", "dsa_sha1", "include",  ""});
}

class JavaOptionRules {
 public:
  explicit JavaOptionRules(const BrokerConfig& config) : config_(config) {
    for (const auto* group : {&config.listeners, &config.controller_listeners}) {
      uses_tls_ |= std::ranges::any_of(*group, &ListenerConfig::tls);
      uses_sasl_ |= std::ranges::any_of(*group, &ListenerConfig::sasl);
    }
  }

  // Returns what the operator can do instead, or an empty text if the option is safe to ignore.
  [[nodiscard]] std::string refusal(const JavaOption& option) const {
    if (option.kind == JavaOption::Kind::kSecurityProperty) return refusal_of_security_property(option);
    if (option.name == "java.security.manager" && !is_among(option.value, {"allow", "disallow"}))
      return "restrict addresses with a firewall or with ACLs";
    if (!uses_tls_) return {};
    if (option.name == "jdk.tls.server.cipherSuites" && !config_.layers.from_files.contains("ssl.cipher.suites"))
      return "set ssl.cipher.suites";
    if (option.name == "jdk.tls.server.SignatureSchemes") return "set SignatureAlgorithms in OpenSSL's configuration";
    if (is_among(option.name, {"jdk.tls.maxCertificateChainLength", "jdk.tls.server.maxInboundCertificateChainLength"}))
      return "limit the path length in the certificate of the CA";
    if (option.name == "javax.net.ssl.trustStoreProvider") return "set ssl.truststore.location";
    return {};
  }

 private:
  [[nodiscard]] std::string refusal_of_security_property(const JavaOption& option) const {
    if (!uses_tls_ && !uses_sasl_) return {};
    if (option.name == "include") return "copy the included properties into this file";
    if (uses_tls_ && option.name == "ocsp.enable" && equals_ignoring_case(option.value, "true") &&
        java::flag(config_.layers.java, java::kCheckRevocation))
      return fmt::format("use revocation lists, with -D{}=true or {}", java::kEnableCrlDownloads, kCrlLocationKey);
    if (uses_sasl_ && option.name.starts_with("login.config.url.")) return fmt::format("use -D{}", java::kJaasFile);
    if (!uses_tls_ || !is_among(option.name, {"jdk.tls.disabledAlgorithms", "jdk.certpath.disabledAlgorithms"}))
      return {};
    for (const std::string& constraint : split_list(option.value)) {
      if (is_always_disabled(constraint) || is_disabled_by_default(constraint)) continue;
      return fmt::format("disable {} with ssl.enabled.protocols, ssl.cipher.suites or OpenSSL's configuration",
                         constraint);
    }
    return {};
  }

  // The default cipher suites of a listener all use ECDHE.
  [[nodiscard]] bool is_disabled_by_default(std::string_view constraint) const {
    auto enables_it = [](const auto& setting) {
      return setting.first.ends_with("ssl.cipher.suites") && setting.second.contains("TLS_RSA_");
    };
    return constraint.starts_with("TLS_RSA_") && std::ranges::none_of(config_.layers.from_files, enables_it);
  }

  const BrokerConfig& config_;
  bool uses_tls_ = config_.cluster.controller_tls;
  bool uses_sasl_ = false;
};

}  // namespace

void apply_java_options(const std::vector<JavaOption>& options, BrokerConfig& config, ConfigFindings& findings) {
  // A JAAS file can refer to any system property.
  for (const JavaOption& option : options) {
    auto wanted =
        option.name == java::kCheckOnlyLeaf ? JavaOption::Kind::kSecurityProperty : JavaOption::Kind::kSystemProperty;
    if (option.kind == wanted) config.layers.java[option.name] = option.value;
  }
  const JavaOptionRules rules(config);
  std::map<std::string, std::vector<std::string>> ignored;  // The key is the place.
  for (const JavaOption& option : options) {
    if (is_supported_option(option) || !concerns_security(option)) continue;
    if (is_among(option.name, {java::kCheckRevocation, java::kEnableCrlDownloads})) {
      findings.notices.push_back(
          fmt::format("{}: {} has no effect, because it is not -D{}=true", option.place, option.name, option.name));
    } else if (std::string advice = rules.refusal(option); !advice.empty()) {
      findings.errors.push_back(
          fmt::format("{}: {} is not supported, and ignoring it could admit peers that Apache Kafka rejects; remove it "
                      "and {}",
                      option.place, option.name, advice));
    } else {
      ignored[option.place].push_back(option.name);
    }
  }
  for (const auto& [place, names] : ignored) {
    findings.notices.push_back(fmt::format("{}: Pelton is not a Java program, and these options have no effect: {}",
                                           place, fmt::join(names, ", ")));
  }
  const RevocationSettings revocation = RevocationSettings::of(config.layers);
  if (revocation.enabled() && revocation.file.empty() && !revocation.downloads()) {
    findings.notices.push_back(
        fmt::format("{}=true has no source of revocation lists, so every certificate of a peer is rejected unless it "
                    "is itself in the truststore; add -D{}=true or set {}",
                    java::kCheckRevocation, java::kEnableCrlDownloads, kCrlLocationKey));
  } else if (!revocation.enabled() && revocation.downloads()) {
    findings.notices.push_back(
        fmt::format("{}=true has no effect without -D{}=true", java::kEnableCrlDownloads, java::kCheckRevocation));
  }
}

}  // namespace pelton::broker
