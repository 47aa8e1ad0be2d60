#include "tools/cli/apply/yaml_fields.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "reactor/base/java_values.h"
#include "tools/cli/base/help.h"
#include "tools/cli/rules/whole_number.h"

namespace pelton::cli {
namespace {

using YamlKind = YamlNode::Kind;

std::span<const YamlNode> one_or_many(const YamlNode& node) {
  return node.kind == YamlKind::kList ? std::span(node.children) : std::span(&node, 1);
}

// YAML reads {retention.ms: 600,000} as 600 and a key '000' without a value. The usual advice, to omit that key, would
// leave the 600. Returns the error for such a member of `mapping`, or an empty string for any other member.
std::string split_value_error(const YamlNode& mapping, const YamlNode& member) {
  if (member.kind != YamlKind::kNull || member.key.contains('.') || &member == mapping.children.data()) return {};
  if (std::prev(&member)->line != member.line) return {};
  return fmt::format(
      "'{}' is read as a key, because a comma ends a value between braces; write a number without commas, "
      "and a list in [brackets]",
      member.key);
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
  findings_.errors.emplace(value.line, fmt::format("'{}' {}", key, problem));
  return false;
}

std::string YamlFields::checked_text(const YamlNode& value, std::string_view key) {
  if (!check_scalar(value, key)) return {};
  if (!value.text.empty() && java_trim(value.text) == value.text) return value.text;
  findings_.errors.emplace(value.line, fmt::format("'{}' must not be empty, or start or end with white space", key));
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
  const int64_t value = parse_whole_number(written).value_or(0);
  if (value >= 1 && value <= max) return value;
  if (written.empty() || value == -1) return std::nullopt;
  // A count such as 1.000 is well-formed, but ambiguous.
  const double real = parse_java_double(written).value_or(0);
  const bool is_ambiguous = real == std::floor(real) && (real == -1 || (real >= 1 && real <= static_cast<double>(max)));
  (is_ambiguous ? findings_.invalid_numbers : findings_.errors)
      .emplace(line(key), fmt::format("'{}' must be an integer from 1 to {}, not '{}'{}", key, max, written,
                                      parse_java_long(written) ? "" : number_advice(key, written)));
  return std::nullopt;
}

std::span<const YamlNode> YamlFields::list(std::string_view key) {
  const YamlNode* value = take(key);
  if (value == nullptr || value->kind == YamlKind::kNull) return {};
  if (value->kind == YamlKind::kList) return value->children;
  fail(key, fmt::format("'{}' must be a list; in YAML, each entry starts with '- '", key));
  return {};
}

YamlNode YamlFields::mapping(std::string_view key) {
  const YamlNode* value = take(key);
  if (value != nullptr && value->kind == YamlKind::kMapping) return *value;
  if (value != nullptr && value->kind != YamlKind::kNull) {
    fail(key, fmt::format("'{}' must be a mapping, with entries of the form 'NAME: VALUE'", key));
  }
  return {.kind = YamlKind::kMapping, .line = line(key)};
}

std::string YamlFields::setting_text(const YamlNode& member, std::string text, broker::ConfigType type) {
  using enum broker::ConfigType;
  const std::string& name = member.key;
  const bool is_integer = type == kShort || type == kInt || type == kLong;
  // Another broker may know more settings. A version such as 3.0 and a name such as 1e3 are not numbers.
  const bool may_be_integer = type == kUnknown && !name.ends_with(".version") && !name.ends_with(".name");
  if (const auto number = parse_whole_number(text); number && (is_integer || may_be_integer)) {
    return parse_java_long(text) ? text : std::to_string(*number);
  }
  if (is_integer) findings_.invalid_numbers.emplace(member.line, whole_number_refusal(name, text));
  if (type == kDouble && !parse_java_double(text)) {
    findings_.invalid_numbers.emplace(member.line, fmt::format("{} must be a number like 0.5, not '{}'", name, text));
  }
  return text;
}

DeclaredSettings YamlFields::settings(std::string_view key, SettingType type_of) {
  const YamlNode members = mapping(key);
  DeclaredSettings result;
  for (const YamlNode& member : members.children) {
    if (std::string error = split_value_error(members, member); !error.empty()) {
      findings_.errors.emplace(member.line, std::move(error));
      continue;
    }
    std::vector<std::string_view> elements;
    for (const YamlNode& element : one_or_many(member)) {
      if (check_scalar(element, member.key)) elements.push_back(java_trim(element.text));
    }
    if (elements.size() < one_or_many(member).size()) continue;
    result[member.key] = {member.line,
                          setting_text(member, fmt::to_string(fmt::join(elements, ",")), type_of(member.key))};
  }
  return result;
}

size_t YamlFields::line(std::string_view key) const {
  const YamlNode* value = node_.find(key);
  return value == nullptr ? node_.line : value->line;
}

void YamlFields::fail(std::string_view key, std::string message) {
  findings_.errors.emplace(line(key), std::move(message));
}

void YamlFields::warn(std::string_view key, std::string message) {
  if (!message.empty()) findings_.warnings.emplace(line(key), std::move(message));
}

bool YamlFields::finish() {
  if (node_.kind != YamlKind::kMapping) {
    findings_.errors.emplace(node_.line, fmt::format("expected a mapping with the keys {}", fmt::join(keys_, ", ")));
    return false;
  }
  for (const YamlNode& member : node_.children) {
    if (std::ranges::count(keys_, member.key) > 0 || (ignores_extensions_ && member.key.starts_with("x-"))) continue;
    std::string hint = suggestion(member.key, keys_);
    if (hint.empty()) hint = fmt::format("; the keys here are {}", fmt::join(keys_, ", "));
    std::string error = split_value_error(node_, member);
    if (error.empty()) error = fmt::format("unknown key '{}'{}", member.key, hint);
    findings_.errors.emplace(member.line, std::move(error));
  }
  return findings_.errors.size() == errors_before_;
}

}  // namespace pelton::cli
