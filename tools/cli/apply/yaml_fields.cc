#include "tools/cli/apply/yaml_fields.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "reactor/base/java_values.h"
#include "tools/cli/base/help.h"

namespace pelton::cli {
namespace {

using YamlKind = YamlNode::Kind;

// Helm and other programs that keep numbers as doubles write 604800000 as 6.048e+08 or 604800000.0.
std::string in_integer_notation(const std::string& text) {
  constexpr double kFirstInexactInteger = 0x1p53;
  const bool is_real = text.find_first_not_of("0123456789+-.eE") == std::string::npos && !parse_java_long(text);
  const std::optional<double> value = is_real ? parse_java_double(text) : std::nullopt;
  if (!value || *value != std::floor(*value) || std::abs(*value) >= kFirstInexactInteger) return text;
  return std::to_string(static_cast<int64_t>(*value));
}

std::span<const YamlNode> one_or_many(const YamlNode& node) {
  return node.kind == YamlKind::kList ? std::span(node.children) : std::span(&node, 1);
}

}  // namespace

const YamlNode* YamlFields::take(std::string_view key) {
  keys_.push_back(key);
  return node_.find(key);
}

bool YamlFields::check_scalar(const YamlNode& value, std::string_view key) {
  if (value.kind == YamlKind::kScalar) return true;
  const char* problem = value.kind == YamlKind::kNull   ? "has no value; give it one, or omit the key"
                        : value.kind == YamlKind::kList ? "needs a single value, not a list"
                                                        : "needs a value, not a mapping";
  errors_.emplace(value.line, fmt::format("'{}' {}", key, problem));
  return false;
}

std::string YamlFields::checked_text(const YamlNode& value, std::string_view key) {
  if (!check_scalar(value, key)) return {};
  if (!value.text.empty() && java_trim(value.text) == value.text) return value.text;
  errors_.emplace(value.line, fmt::format("'{}' must not be empty, or start or end with white space", key));
  return {};
}

std::string YamlFields::text(std::string_view key) {
  const YamlNode* value = take(key);
  return value == nullptr ? "" : checked_text(*value, key);
}

std::vector<std::string> YamlFields::texts(std::string_view key) {
  const YamlNode* value = take(key);
  if (value == nullptr) return {};
  std::vector<std::string> result;
  for (const YamlNode& element : one_or_many(*value)) result.push_back(checked_text(element, key));
  if (result.empty()) fail(key, fmt::format("'{}' needs at least one value", key));
  return result;
}

bool YamlFields::flag(std::string_view key) {
  const std::string written = text(key);
  const std::optional<bool> value = parse_java_boolean(written);
  if (!value && !written.empty()) fail(key, fmt::format("'{}' must be true or false, not '{}'", key, written));
  return value.value_or(false);
}

std::optional<int64_t> YamlFields::count(std::string_view key, int64_t max) {
  const std::string written = text(key);
  const int64_t value = parse_java_long(in_integer_notation(written)).value_or(0);
  if (value >= 1 && value <= max) return value;
  if (!written.empty() && value != -1) {
    fail(key, fmt::format("'{}' must be an integer from 1 to {}, not '{}'", key, max, written));
  }
  return std::nullopt;
}

std::span<const YamlNode> YamlFields::list(std::string_view key) {
  const YamlNode* value = take(key);
  if (value == nullptr || value->kind == YamlKind::kNull) return {};
  if (value->kind == YamlKind::kList) return value->children;
  fail(key, fmt::format("'{}' must be a list; in YAML, each entry starts with '- '", key));
  return {};
}

DeclaredSettings YamlFields::settings(std::string_view key) {
  const YamlNode* mapping = take(key);
  if (mapping == nullptr || mapping->kind == YamlKind::kNull) return {};
  if (mapping->kind != YamlKind::kMapping) {
    fail(key, fmt::format("'{}' must be a mapping, with entries of the form 'NAME: VALUE'", key));
    return {};
  }
  DeclaredSettings result;
  for (const YamlNode& member : mapping->children) {
    std::vector<std::string_view> elements;
    for (const YamlNode& element : one_or_many(member)) {
      if (check_scalar(element, member.key)) elements.push_back(java_trim(element.text));
    }
    const std::string value = fmt::format("{}", fmt::join(elements, ","));
    // A version such as 3.0 and a name such as 1e3 are not numbers.
    const bool is_text = member.key.ends_with(".version") || member.key.ends_with(".name");
    result[member.key] = {member.line, is_text ? value : in_integer_notation(value)};
  }
  return result;
}

size_t YamlFields::line(std::string_view key) const {
  const YamlNode* value = node_.find(key);
  return value == nullptr ? node_.line : value->line;
}

void YamlFields::fail(std::string_view key, std::string message) { errors_.emplace(line(key), std::move(message)); }

bool YamlFields::finish() {
  if (node_.kind != YamlKind::kMapping) {
    errors_.emplace(node_.line, fmt::format("expected a mapping with the keys {}", fmt::join(keys_, ", ")));
    return false;
  }
  for (const YamlNode& member : node_.children) {
    if (std::ranges::count(keys_, member.key) > 0) continue;
    std::string hint = suggestion(member.key, keys_);
    if (hint.empty()) hint = fmt::format("; the keys here are {}", fmt::join(keys_, ", "));
    errors_.emplace(member.line, fmt::format("unknown key '{}'{}", member.key, hint));
  }
  return errors_.size() == errors_before_;
}

}  // namespace pelton::cli
