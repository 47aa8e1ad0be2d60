// Turns one target of `perf compare` into the connection options that any other command would receive.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/base/command.h"

namespace pelton::cli::perf {

struct Target {
  std::string label;
  std::vector<std::string> options;
  std::string protocol{};  // It is empty unless the address has a prefix.
};

// `text` is [LABEL=] followed by [PROTOCOL://]HOST:PORT, a path that contains a slash, or a profile.
Target parse_target(const Arguments& arguments, const std::string& text);

}  // namespace pelton::cli::perf
