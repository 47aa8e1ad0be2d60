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

#include "broker/core/config/config_value.h"
#include "tools/cli/apply/yaml_tree.h"

namespace pelton::cli {

struct DeclaredSetting {
  size_t line = 0;
  std::string value;
};
using DeclaredSettings = std::map<std::string, DeclaredSetting>;

struct DeclaredResource {
  size_t line = 0;
  DeclaredSettings settings;
};

struct FileFindings {
  LineMessages errors;
  LineMessages invalid_numbers;  // These are errors too, but they leave the form of the file intact.
  LineMessages warnings;
};

// Returns the type of a setting, or kUnknown.
using SettingType = broker::ConfigType (*)(std::string_view name);

template <auto kFindKey>
broker::ConfigType type_of_key(std::string_view name) {
  const auto* key = kFindKey(name);
  return key == nullptr ? broker::ConfigType::kUnknown : key->rule.type;
}

// A getter returns an empty result for a member that is missing or invalid, and adds an error for an invalid one. The
// node, the findings and the keys must outlive the object.
class YamlFields {
 public:
  YamlFields(const YamlNode& node, FileFindings& findings)
      : node_(node), findings_(findings), errors_before_(findings.errors.size()) {}

  std::string text(std::string_view key);
  // Accepts one value or a list of at least one.
  std::vector<std::string> texts(std::string_view key);
  bool flag(std::string_view key);
  // Treats -1, which selects the broker's default in Kafka's protocol, as missing.
  std::optional<int64_t> count(std::string_view key, int64_t max);
  std::span<const YamlNode> list(std::string_view key);
  // Returns an empty mapping for a missing member.
  YamlNode mapping(std::string_view key);
  // Joins the elements of a list value with commas, and writes integers as brokers expect them.
  DeclaredSettings settings(std::string_view key, SettingType type_of);
  void ignore(std::string_view key) { keys_.push_back(key); }
  // Makes finish() accept the keys that start with "x-", under which Compose files keep their anchors.
  void ignore_extensions() { ignores_extensions_ = true; }

  // Returns the line of the member, or else that of the mapping.
  [[nodiscard]] size_t line(std::string_view key) const;
  void fail(std::string_view key, std::string message);
  // An empty message is dropped.
  void warn(std::string_view key, std::string message);
  // Rejects the members that no getter has requested. Returns whether the mapping has caused no error.
  bool finish();

 private:
  const YamlNode* take(std::string_view key);
  bool check_scalar(const YamlNode& value, std::string_view key);
  std::string checked_text(const YamlNode& value, std::string_view key);
  std::string setting_text(const YamlNode& member, std::string text, broker::ConfigType type);

  const YamlNode& node_;
  FileFindings& findings_;
  size_t errors_before_;
  std::vector<std::string_view> keys_;
  bool ignores_extensions_ = false;
};

}  // namespace pelton::cli
