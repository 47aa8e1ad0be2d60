// The settings for certificate revocation lists (CRLs). They are static, and apply to the whole process.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "broker/core/config/java_properties.h"

namespace pelton::broker {

inline constexpr std::string_view kCrlLocationKey = "pelton.ssl.crl.location";

struct RevocationSettings {
  static RevocationSettings of(const ConfigLayers& layers) {
    auto location = layers.from_files.find(kCrlLocationKey);
    return {.file = location == layers.from_files.end() ? "" : location->second, .java_properties = layers.java};
  }

  [[nodiscard]] bool enabled() const { return !file.empty() || java::flag(java_properties, java::kCheckRevocation); }
  [[nodiscard]] bool downloads() const { return java::flag(java_properties, java::kEnableCrlDownloads); }
  bool operator==(const RevocationSettings&) const = default;

  std::string file;
  ConfigTexts java_properties;
  // The time for which a downloaded list is used. The JDK has the same.
  std::chrono::milliseconds download_lifetime = std::chrono::seconds(30);
};

}  // namespace pelton::broker
