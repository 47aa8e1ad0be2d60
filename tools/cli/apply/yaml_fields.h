// Reads typed values from the members of a YAML mapping.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/apply/yaml_tree.h"

namespace pelton::cli {

struct DeclaredSetting {
  size_t line = 0;
  std::string value;
};
using DeclaredSettings = std::map<std::string, DeclaredSetting>;

// A getter returns an empty result for a member that is missing or invalid, and adds an error for an invalid one. The
// node, the errors and the keys must outlive the object.
class YamlFields {
 public:
  YamlFields(const YamlNode& node, LineMessages& errors)
      : node_(node), errors_(errors), errors_before_(errors.size()) {}

  std::string text(std::string_view key);
  // Accepts one value or a list of at least one.
  std::vector<std::string> texts(std::string_view key);
  bool flag(std::string_view key);
  // Treats -1, which selects the broker's default in Kafka's protocol, as missing.
  std::optional<int64_t> count(std::string_view key, int64_t max);
  std::span<const YamlNode> list(std::string_view key);
  // Joins the elements of a list value with commas.
  DeclaredSettings settings(std::string_view key);

  // Returns the line of the member, or else that of the mapping.
  [[nodiscard]] size_t line(std::string_view key) const;
  void fail(std::string_view key, std::string message);
  // Rejects the members that no getter has requested. Returns whether the mapping has caused no error.
  bool finish();

 private:
  const YamlNode* take(std::string_view key);
  bool check_scalar(const YamlNode& value, std::string_view key);
  std::string checked_text(const YamlNode& value, std::string_view key);

  const YamlNode& node_;
  LineMessages& errors_;
  size_t errors_before_;
  std::vector<std::string_view> keys_;
};

}  // namespace pelton::cli
