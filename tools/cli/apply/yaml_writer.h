// Writes a tree as YAML that every parser reads as the same text.
#pragma once

#include <optional>
#include <string>

#include "tools/cli/apply/yaml_tree.h"

namespace pelton::cli {

// Returns nothing if a key or a scalar is not UTF-8.
std::optional<std::string> write_yaml(const YamlNode& root);

}  // namespace pelton::cli
