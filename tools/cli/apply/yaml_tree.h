// Parses YAML, and thereby JSON, into trees whose nodes know their lines.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pelton::cli {

// Pairs of a line number, which starts at 1, and a message.
using LineMessages = std::set<std::pair<size_t, std::string>>;

struct YamlNode {
  enum class Kind { kNull, kScalar, kList, kMapping };

  Kind kind = Kind::kNull;
  size_t line = 0;   // A member of a mapping has the line of its key.
  std::string key;   // It is empty unless the node is a member of a mapping.
  std::string text;  // A scalar has no type, so names such as 007 and no stay as they are written.
  std::vector<YamlNode> children;
  bool is_typed = false;  // write_yaml() omits the quotes of this scalar, because it is a number or a flag.

  // Returns null if the mapping has no such member.
  [[nodiscard]] const YamlNode* find(std::string_view name) const;
};

// Returns the documents of a UTF-8 text, with aliases and merge keys (<<) resolved, or none after a syntax error.
std::vector<YamlNode> parse_yaml(const std::string& text, LineMessages& errors);

}  // namespace pelton::cli
