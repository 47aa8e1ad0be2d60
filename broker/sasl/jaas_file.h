// The JAAS file that -Djava.security.auth.login.config names in the environment variable KAFKA_OPTS.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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
  explicit JaasFile(std::string_view java_options);

  // Returns the section LISTENER.KafkaServer, or else KafkaServer, or nothing.
  [[nodiscard]] Result<std::optional<JaasSource>, std::string> find(std::string_view listener) const;

 private:
  [[nodiscard]] bool expand_properties(std::string& value) const;

  std::map<std::string, std::string, std::less<>> properties_;  // The Java system properties that -D defines.
  std::string path_;
  Result<std::map<std::string, std::vector<proto::sasl::JaasEntry>, std::less<>>, std::string> sections_;
};

}  // namespace pelton::broker::sasl
