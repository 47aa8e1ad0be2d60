#include "broker/security/oauth/initial_response.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

namespace pelton::broker::oauth {
namespace {

constexpr char kSeparator = '\x01';

bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_value_character(char c) { return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n'; }
bool is_token_character(char c) {
  return is_letter(c) || (c >= '0' && c <= '9') || std::string_view("-._~+/").contains(c);
}

// Removes the text up to and including `end`, and returns it without `end`.
std::optional<std::string_view> take_until(std::string_view& text, char end) {
  size_t size = text.find(end);
  if (size == std::string_view::npos) return std::nullopt;
  std::string_view taken = text.substr(0, size);
  text.remove_prefix(size + 1);
  return taken;
}

// Decodes "a=" and a saslname (RFC 5801), in which "=2C" is a comma and "=3D" an equals sign.
std::optional<std::string> parse_authorization_id(std::string_view field) {
  std::string name;
  if (field.empty()) return name;
  if (!field.starts_with("a=") || field.size() == 2 || field.contains('\0')) return std::nullopt;
  field.remove_prefix(2);
  while (std::optional<std::string_view> plain = take_until(field, '=')) {
    if (!field.starts_with("2C") && !field.starts_with("3D")) return std::nullopt;
    name.append(*plain).push_back(field.front() == '2' ? ',' : '=');
    field.remove_prefix(2);
  }
  name.append(field);
  return name;
}

// Returns the token of "Bearer <token>" (RFC 6750, section 2.1).
std::optional<std::string_view> parse_bearer(std::string_view value) {
  std::optional<std::string_view> scheme = take_until(value, ' ');
  auto same_letter = [](char given, char lower) { return (given | 0x20) == lower; };
  if (!scheme || !std::ranges::equal(*scheme, std::string_view("bearer"), same_letter)) return std::nullopt;
  value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
  std::string_view unpadded = value.substr(0, value.find_last_not_of('=') + 1);
  if (unpadded.empty() || !std::ranges::all_of(unpadded, is_token_character)) return std::nullopt;
  return value;
}

}  // namespace

Result<InitialResponse, std::string> parse_initial_response(std::string_view message) {
  std::optional<std::string_view> channel_binding = take_until(message, ',');
  std::optional<std::string_view> field = take_until(message, ',');
  std::optional<std::string> authorization_id = field ? parse_authorization_id(*field) : std::nullopt;
  if (channel_binding != "n" || !authorization_id || !message.starts_with(kSeparator))
    return std::unexpected("the message has no valid GS2 header");
  message.remove_prefix(1);

  std::optional<std::string_view> auth;
  while (message != std::string_view(&kSeparator, 1)) {
    std::optional<std::string_view> value = take_until(message, kSeparator);
    std::optional<std::string_view> key = value ? take_until(*value, '=') : std::nullopt;
    if (!key || key->empty() || value->empty() || !std::ranges::all_of(*key, is_letter) ||
        !std::ranges::all_of(*value, is_value_character))
      return std::unexpected("the message has a malformed key-value pair");
    if (*key != "auth") continue;
    if (auth) return std::unexpected("the message has more than one auth value");
    auth = value;
  }
  std::optional<std::string_view> token = auth ? parse_bearer(*auth) : std::nullopt;
  if (!token) return std::unexpected("the message has no bearer token");
  return InitialResponse{.authorization_id = std::move(*authorization_id), .token = *token};
}

}  // namespace pelton::broker::oauth
