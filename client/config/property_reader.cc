#include "client/config/property_reader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "reactor/base/java_values.h"
#include "reactor/base/nearest_name.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

// librdkafka also accepts hexadecimal numbers.
Result<int64_t, std::errc> parse_property_number(std::string_view text) {
  if (!text.starts_with("0x") && !text.starts_with("0X")) return parse_java_long(text);
  int64_t number = 0;
  auto [end, error] = std::from_chars(text.begin() + 2, text.end(), number, 16);
  if (error != std::errc() || end != text.end()) return std::unexpected(std::errc::invalid_argument);
  return number;
}

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return std::ranges::equal(a, b, {}, lower, lower);
}

// In a file that lacks the backslashes of a multi-line value, each line of a private key becomes a name.
bool may_be_secret(std::string_view name) {
  return !name.contains('.') && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") != std::string_view::npos;
}

}  // namespace

bool PropertyReader::is_set(std::string_view name) const { return entries_.contains(name); }

std::optional<std::string_view> PropertyReader::find(std::string_view name) {
  known_.emplace(name);
  auto found = entries_.find(name);
  if (found == entries_.end()) return std::nullopt;
  return java_trim(found->second);
}

// Secrets are read with text(), which accepts every value, so this never prints one.
void PropertyReader::reject(std::string_view name, std::string_view value, std::string_view expected) {
  fail(fmt::format("Invalid value \"{}\" for {}: expected {}", printable(value.substr(0, 100)), spelling(name),
                   expected));
}

int64_t PropertyReader::number(std::string_view name, int64_t fallback, int64_t min, int64_t max) {
  std::optional<std::string_view> value = find(name);
  if (!value) return fallback;
  if (auto result = parse_property_number(*value); result && *result >= min && *result <= max) return *result;
  reject(name, *value, fmt::format("an integer from {} to {}", min, max));
  return fallback;
}

bool PropertyReader::flag(std::string_view name, bool fallback) {
  // librdkafka accepts these short forms.
  std::string_view value = find(name).value_or("");
  if (value == "1" || value == "t" || value == "T") return true;
  if (value == "0" || value == "f" || value == "F") return false;
  return choice(name, {"false", "true"}, fallback ? 1 : 0) == 1;
}

std::string PropertyReader::text(std::string_view name, std::string_view fallback) {
  return std::string(find(name).value_or(fallback));
}

std::string PropertyReader::untrimmed_text(std::string_view name) {
  return find(name) ? entries_.find(name)->second : "";
}

std::vector<std::string> PropertyReader::list(std::string_view name, std::string_view fallback) {
  std::vector<std::string> items;
  for (std::string_view item : split_java_list(find(name).value_or(fallback))) {
    if (!item.empty()) items.emplace_back(item);
  }
  return items;
}

size_t PropertyReader::choice(std::string_view name, std::initializer_list<std::string_view> choices, size_t fallback) {
  std::optional<std::string_view> value = find(name);
  if (!value) return fallback;
  size_t index = 0;
  for (std::string_view candidate : choices) {
    if (equal_ignoring_case(candidate, *value)) return index;
    ++index;
  }
  reject(name, *value, fmt::format("one of {}", fmt::join(choices, ", ")));
  return fallback;
}

void PropertyReader::ignore(std::initializer_list<std::string_view> names) {
  for (std::string_view name : names) known_.emplace(name);
}

void PropertyReader::ignore_prefix(std::string_view prefix) {
  for (const auto& [name, value] : entries_) {
    if (name.starts_with(prefix)) known_.emplace(name);
  }
}

void PropertyReader::refuse(std::string_view name, std::string_view instead) {
  if (find(name)) fail(fmt::format("The property {} is not supported: {}", name, instead));
}

void PropertyReader::fail(std::string message) {
  if (std::ranges::count(errors_, message) == 0) errors_.push_back(std::move(message));
}

void PropertyReader::warn(std::string_view message) const {
  if (log_) log_(LogLevel::kWarn, message);
}

std::string_view PropertyReader::peek(std::string_view name) const {
  auto found = entries_.find(name);
  return found == entries_.end() ? "" : java_trim(found->second);
}

void PropertyReader::set(std::string_view name, std::string value) { entries_[std::string(name)] = std::move(value); }

void PropertyReader::rename(std::string_view from, std::string_view to, std::string value) {
  spellings_[std::string(to)] = from;
  entries_.erase(std::string(from));
  set(to, std::move(value));
}

std::string_view PropertyReader::spelling(std::string_view name) const {
  auto found = spellings_.find(name);
  return found == spellings_.end() ? name : found->second;
}

Error PropertyReader::finish() const {
  std::vector<std::string> errors = errors_;
  std::vector<std::string_view> unused;
  size_t hidden = 0;
  for (const auto& [name, value] : entries_) {
    if (known_.contains(name)) continue;
    if (std::ranges::count(tolerated_, spelling(name)) > 0 || std::ranges::count(tolerated_, name) > 0) {
      unused.push_back(spelling(name));
      continue;
    }
    NearestName nearest(name);
    for (const std::string& known : known_) nearest.consider(known);
    for (std::string_view known : tolerated_) nearest.consider(known);
    if (nearest.found().empty() && may_be_secret(name)) {
      ++hidden;
      continue;
    }
    errors.push_back(fmt::format("Unknown property \"{}\"", printable(name)));
    if (nearest.found().empty()) continue;
    errors.back() += fmt::format("; did you mean \"{}\"?", nearest.found());
    // A misspelt required property also causes the error that it is missing, and then the suggestion helps more.
    std::string missing = fmt::format("{} is required", nearest.found());
    std::erase_if(errors, [&](const std::string& error) { return error.starts_with(missing); });
  }
  if (hidden > 0) {
    errors.push_back(fmt::format(
        "Unknown names without a dot ({}) are not shown, because they may be lines of a secret that lack a backslash",
        hidden));
  }
  if (!unused.empty()) warn(fmt::format("These properties have no effect on this client: {}", fmt::join(unused, ", ")));
  if (errors.empty()) return {};
  if (errors.size() == 1) return {ErrorCode::kInvalidProperty, errors.front()};
  std::string message = fmt::format("The properties have {} errors:", errors.size());
  for (size_t i = 0; i < errors.size(); ++i) message += fmt::format(" ({}) {}", i + 1, errors[i]);
  return {ErrorCode::kInvalidProperty, std::move(message)};
}

}  // namespace pelton::client::detail
