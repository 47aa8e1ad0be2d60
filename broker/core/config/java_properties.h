// The Java properties that Pelton supports. Their values are in ConfigLayers::java.
#pragma once

#include <string>
#include <string_view>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_layers.h"

namespace pelton::broker::java {

inline constexpr std::string_view kCheckRevocation = "com.sun.net.ssl.checkRevocation";
inline constexpr std::string_view kEnableCrlDownloads = "com.sun.security.enableCRLDP";
// It is the only security property among them. All others are system properties.
inline constexpr std::string_view kCheckOnlyLeaf = "com.sun.security.onlyCheckRevocationOfEECert";
inline constexpr std::string_view kTrustStore = "javax.net.ssl.trustStore";
inline constexpr std::string_view kTrustStorePassword = "javax.net.ssl.trustStorePassword";
inline constexpr std::string_view kJaasFile = "java.security.auth.login.config";
inline constexpr std::string_view kKrb5Conf = "java.security.krb5.conf";
inline constexpr std::string_view kAllowedLoginModules = "org.apache.kafka.allowed.login.modules";
inline constexpr std::string_view kDisallowedLoginModules = "org.apache.kafka.disallowed.login.modules";
inline constexpr std::string_view kAllowedOauthUrls = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

// Returns an empty text if the property is not set.
inline std::string property(const ConfigTexts& properties, std::string_view name) {
  auto found = properties.find(name);
  return found == properties.end() ? "" : found->second;
}

// As in Java, every value but "true" means false.
inline bool flag(const ConfigTexts& properties, std::string_view name) {
  return equals_ignoring_case(property(properties, name), "true");
}

}  // namespace pelton::broker::java
