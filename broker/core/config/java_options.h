// Reads the options that Apache Kafka's JVM would get from the environment, such as those in KAFKA_OPTS.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/core/config/settings.h"

namespace pelton::broker {

struct JavaOption {
  enum class Kind : uint8_t {
    kSystemProperty,    // -Dname=value
    kSecurityProperty,  // An entry of the file that -Djava.security.properties names.
    kAgent,             // -javaagent, -agentlib or -agentpath
  };

  Kind kind = Kind::kSystemProperty;
  std::string name;
  std::string value;  // It may be a secret.
  std::string place;  // The variable or the file, for messages.
};

// Returns the options in force: of several with one name, the one that the JVM would use. It reads the files of options
// that the variables name, and reports those that are unusable.
std::vector<JavaOption> read_java_options(const std::vector<std::string>& environment, ConfigFindings& findings);

}  // namespace pelton::broker
