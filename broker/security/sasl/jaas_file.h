// The JAAS file that -Djava.security.auth.login.config names in KAFKA_OPTS or another variable of the JVM.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_layers.h"
#include "proto/sasl/jaas.h"
#include "reactor/base/result.h"

namespace pelton::broker::sasl {

// The JAAS entries of a listener.
struct JaasSource {
  std::string place;  // The setting or the file section that holds the entries, for messages.
  std::vector<proto::sasl::JaasEntry> entries;
};

class JaasFile {
 public:
  JaasFile() = default;
  // Reads the file, so it blocks. An error is reported only by find(), because no listener may need the file.
  explicit JaasFile(ConfigTexts java_properties);

  // Returns the section LISTENER.KafkaServer, or else KafkaServer, or nothing.
  [[nodiscard]] Result<std::optional<JaasSource>, std::string> find(std::string_view listener) const;

 private:
  ConfigTexts properties_;  // The Java system properties, from -D or predefined.
  std::string path_;
  Result<std::map<std::string, std::vector<proto::sasl::JaasEntry>, std::less<>>, std::string> sections_;
};

}  // namespace pelton::broker::sasl
