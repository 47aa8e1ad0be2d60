#include "broker/monitoring/status/name_key.h"

#include <fmt/format.h>

#include <functional>
#include <iterator>

#include "broker/monitoring/status/parameters.h"

namespace pelton::broker::status {

// The leading letter keeps the key of the empty name from being empty.
std::string NameKey::encode(std::string_view name) {
  std::string text = "k";
  auto out = std::back_inserter(text);
  for (char c : name.substr(0, kMaxPrefixBytes)) fmt::format_to(out, "{:02x}", static_cast<uint8_t>(c));
  if (name.size() > kMaxPrefixBytes) fmt::format_to(out, "-{:x}", std::hash<std::string_view>{}(name));
  return text;
}

std::optional<NameKey> NameKey::decode(std::string_view text) {
  if (!text.starts_with('k')) return std::nullopt;
  const size_t dash = text.find('-');
  const std::string_view digits = text.substr(0, dash).substr(1);
  if (digits.size() % 2 != 0 || digits.size() > 2 * kMaxPrefixBytes) return std::nullopt;
  NameKey key("");
  for (size_t at = 0; at < digits.size(); at += 2) {
    const std::optional<uint64_t> byte = parse_unsigned(digits.substr(at, 2), 16);
    if (!byte) return std::nullopt;
    key.name_.push_back(static_cast<char>(*byte));
  }
  if (dash == std::string_view::npos) return key;
  key.hash_ = parse_unsigned(text.substr(dash + 1), 16);
  if (!key.hash_ || key.name_.size() != kMaxPrefixBytes) return std::nullopt;
  return key;
}

bool NameKey::adopt(std::string_view candidate) {
  if (std::hash<std::string_view>{}(candidate) != hash_) return false;
  name_ = candidate;
  hash_.reset();
  return true;
}

}  // namespace pelton::broker::status
