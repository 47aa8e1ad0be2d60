#include "broker/monitoring/status/parameters.h"

#include <fmt/format.h>
#include <string.h>

#include <charconv>
#include <utility>

#include "broker/core/common/ascii.h"

namespace pelton::broker::status {
namespace {

std::optional<std::string> percent_decoded(std::string_view text) {
  std::string decoded;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '%') {
      decoded.push_back(text[at] == '+' ? ' ' : text[at]);
      continue;
    }
    const auto byte = at + 2 < text.size() ? parse_unsigned(text.substr(at + 1, 2), 16) : std::nullopt;
    if (!byte) return std::nullopt;
    decoded.push_back(static_cast<char>(*byte));
    at += 2;
  }
  return decoded;
}

}  // namespace

std::optional<uint64_t> parse_unsigned(std::string_view text, int base) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
  if (error != std::errc() || end != text.end()) return std::nullopt;
  return number;
}

Parameters::Parameters(std::string_view query) {
  while (!query.empty()) {
    const std::string_view pair = query.substr(0, query.find('&'));
    query.remove_prefix(pair.size() == query.size() ? pair.size() : pair.size() + 1);
    if (pair.empty()) continue;
    const size_t equals = pair.find('=');
    auto name = percent_decoded(pair.substr(0, equals));
    auto value = percent_decoded(equals == std::string_view::npos ? "" : pair.substr(equals + 1));
    if (!name || !value) {
      reject("the query string has a % that is not followed by two hexadecimal digits");
    } else if (!unread_.emplace(*name, std::move(*value)).second) {
      reject(fmt::format("the parameter {} is given twice", *name));
    }
  }
}

std::optional<std::string> Parameters::text(std::string_view name) {
  const auto found = unread_.find(name);
  if (found == unread_.end()) return std::nullopt;
  return std::move(unread_.extract(found).mapped());
}

std::string Parameters::required_text(std::string_view name) {
  std::optional<std::string> value = text(name);
  if (!value) reject(fmt::format("the parameter {} is required", name));
  return std::move(value).value_or("");
}

bool Parameters::flag(std::string_view name, bool fallback) {
  const std::optional<std::string> value = text(name);
  if (!value) return fallback;
  if (value != "true" && value != "false") reject(fmt::format("{} must be true or false", name));
  return value == "true";
}

std::optional<NameKey> Parameters::key(std::string_view name) {
  const std::optional<std::string> value = text(name);
  if (!value) return std::nullopt;
  std::optional<NameKey> decoded = NameKey::decode(*value);
  if (!decoded) reject(fmt::format("{} must be a value from an earlier response", name));
  return decoded;
}

size_t Parameters::limit() {
  const std::optional<std::string> value = text("limit");
  if (!value) return kDefaultLimit;
  const uint64_t number = parse_unsigned(*value).value_or(0);
  if (number >= 1 && number <= kMaxLimit) return number;
  reject(fmt::format("limit must be a number from 1 to {}", kMaxLimit));
  return kDefaultLimit;
}

std::optional<std::pair<std::string, int32_t>> Parameters::partition_cursor() {
  const std::optional<std::string> cursor = text("cursor");
  if (!cursor) return std::nullopt;
  const size_t colon = cursor->find(':');
  const auto partition = colon == std::string::npos ? std::nullopt : parse_unsigned(cursor->substr(colon + 1));
  if (partition && *partition <= INT32_MAX) return {{cursor->substr(0, colon), static_cast<int32_t>(*partition)}};
  reject("cursor must be a value from an earlier response");
  return std::nullopt;
}

uint64_t Parameters::numeric_cursor() {
  const std::optional<uint64_t> number = parse_unsigned(text("cursor").value_or("0"));
  if (!number) reject("cursor must be a value from an earlier response");
  return number.value_or(0);
}

void Parameters::reject(std::string message) {
  if (!error_) error_ = std::move(message);
}

std::optional<std::string> Parameters::error() const {
  if (error_ || unread_.empty()) return error_;
  return fmt::format("this route has no parameter {}", unread_.begin()->first);
}

Filter::Filter(Parameters& parameters) : needle_(ascii_lowercase(parameters.text("filter").value_or(""))) {}

// memmem takes linear time whatever the texts are, which std::string::find does not.
bool Filter::matches(std::string_view text) const {
  if (empty()) return true;
  const std::string haystack = ascii_lowercase(text);
  return memmem(haystack.data(), haystack.size(), needle_.data(), needle_.size()) != nullptr;
}

}  // namespace pelton::broker::status
