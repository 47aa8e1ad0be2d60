// The parser of JAAS configuration text. Its errors name a position and never quote the text, which holds passwords.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"

namespace pelton::proto::sasl {

struct JaasEntry {
  std::string login_module;  // The name of a Java class.
  std::map<std::string, std::string, std::less<>> options;
};

// Parses the value of sasl.jaas.config: one or more entries, each of which ends with a semicolon.
Result<std::vector<JaasEntry>, std::string> parse_jaas_entries(std::string_view text);

// Parses a JAAS file, and returns the entries of each section.
Result<std::map<std::string, std::vector<JaasEntry>, std::less<>>, std::string> parse_jaas_file(std::string_view text);

}  // namespace pelton::proto::sasl
