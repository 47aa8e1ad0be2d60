#include "tools/cli/perf/target.h"

namespace pelton::cli::perf {

Target parse_target(const Arguments& arguments, const std::string& text) {
  const size_t equals = text.find('=');
  Target target{text.substr(0, equals), {}};
  std::string place = equals == std::string::npos ? text : text.substr(equals + 1);
  auto add = [&](const char* name, const std::string& value) { target.options.push_back(name + ("=" + value)); };
  auto inherit = [&](const char* name) {
    for (const std::string& value : arguments.texts(name)) add(name, value);
  };
  inherit("--command-property");
  if (const size_t scheme = place.find("://"); scheme != std::string::npos) {
    target.protocol = place.substr(0, scheme);
    add("--command-property", "security.protocol=" + target.protocol);
    place.erase(0, scheme + 3);
  } else if (place.contains('/') || !place.contains(':')) {
    add(place.contains('/') ? "--command-config" : "--profile", place);
    return target;
  }
  add("--bootstrap-server", place);
  for (const char* name : {"--command-config", "--profile", "--sasl-password-file"}) inherit(name);
  return target;
}

}  // namespace pelton::cli::perf
