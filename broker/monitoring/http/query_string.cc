#include "broker/monitoring/http/query_string.h"

#include <fmt/format.h>
#include <string.h>

#include <charconv>
#include <utility>

#include "broker/core/common/ascii.h"

namespace pelton::broker {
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

QueryString::QueryString(std::string_view query) {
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

std::optional<std::string> QueryString::text(std::string_view name) {
  const auto found = unread_.find(name);
  if (found == unread_.end()) return std::nullopt;
  return std::move(unread_.extract(found).mapped());
}

std::string QueryString::required_text(std::string_view name) {
  std::optional<std::string> value = text(name);
  if (!value) reject(fmt::format("the parameter {} is required", name));
  return std::move(value).value_or("");
}

bool QueryString::flag(std::string_view name, bool fallback) {
  const std::optional<std::string> value = text(name);
  if (!value) return fallback;
  if (value != "true" && value != "false") reject(fmt::format("{} must be true or false", name));
  return value == "true";
}

size_t QueryString::limit() {
  const std::optional<std::string> value = text("limit");
  if (!value) return kDefaultLimit;
  const uint64_t number = parse_unsigned(*value).value_or(0);
  if (number >= 1 && number <= kMaxLimit) return number;
  reject(fmt::format("limit must be a number from 1 to {}", kMaxLimit));
  return kDefaultLimit;
}

uint64_t QueryString::numeric_cursor() {
  const std::optional<uint64_t> number = parse_unsigned(text("cursor").value_or("0"));
  if (!number) reject("cursor must be a value from an earlier response");
  return number.value_or(0);
}

void QueryString::reject(std::string message) {
  if (!error_) error_ = std::move(message);
}

std::optional<std::string> QueryString::error() const {
  if (error_ || unread_.empty()) return error_;
  return fmt::format("this route has no parameter {}", unread_.begin()->first);
}

Filter::Filter(QueryString& parameters) : needle_(ascii_lowercase(parameters.text("filter").value_or(""))) {}

// memmem takes linear time whatever the texts are, which std::string::find does not.
bool Filter::matches(std::string_view text) const {
  if (empty()) return true;
  const std::string haystack = ascii_lowercase(text);
  return memmem(haystack.data(), haystack.size(), needle_.data(), needle_.size()) != nullptr;
}

}  // namespace pelton::broker
