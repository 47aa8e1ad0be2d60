#include "broker/core/config/initial_scram_users.h"

#include <algorithm>
#include <utility>

#include "reactor/base/base64.h"
#include "reactor/base/java_values.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxInitialUsers = 100;

// Removes and returns the text before the first of `ends`, which stays.
std::string_view take_until(std::string_view& text, std::string_view ends) {
  std::string_view taken = text.substr(0, text.find_first_of(ends));
  text.remove_prefix(taken.size());
  return taken;
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

bool set_scram_field(InitialScramUser& user, std::string_view field, std::string_view value) {
  if (field == "name" || field == "password") {
    (field == "name" ? user.name : user.password) = value;
    return true;
  }
  if (field == "salt" || field == "saltedpassword") {
    std::optional<std::string> bytes = decode_base64(value);
    (field == "salt" ? user.salt : user.salted_password) = bytes.value_or("");
    return bytes.has_value();
  }
  const auto iterations = parse_java_long(value);
  user.iterations = static_cast<decltype(user.iterations)>(iterations.value_or(0));
  return field == "iterations" && iterations && *iterations == user.iterations;
}

bool is_complete(const InitialScramUser& user) {
  bool has_secret = user.password.empty()
                        ? !user.salt.empty() && user.salted_password.size() == proto::sasl::digest_size(user.hash)
                        : user.salted_password.empty();
  return has_secret && !user.name.empty() && std::max(user.name.size(), user.salt.size()) <= kMaxScramFieldBytes &&
         user.iterations >= proto::sasl::kMinScramIterations && user.iterations <= proto::sasl::kMaxScramIterations;
}

std::optional<InitialScramUser> take_scram_user(std::string_view& text) {
  auto hash = proto::sasl::scram_hash_named(take_until(text, "="));
  if (!hash || !take_prefix(text, "=[")) return std::nullopt;
  InitialScramUser user{.hash = *hash};
  do {
    std::string_view field = trimmed(take_until(text, "="));
    if (!take_prefix(text, "=")) return std::nullopt;
    bool quoted = take_prefix(text, "\"");
    std::string_view value = take_until(text, quoted ? "\"" : ",]");
    if ((quoted && !take_prefix(text, "\"")) || !set_scram_field(user, field, value)) return std::nullopt;
  } while (take_prefix(text, ","));
  if (!take_prefix(text, "]") || !is_complete(user)) return std::nullopt;
  return user;
}

}  // namespace

std::optional<std::vector<InitialScramUser>> parse_initial_scram_users(std::string_view text) {
  // An unexpanded placeholder would be stored as a guessable password.
  if (text.contains("${")) return std::nullopt;
  std::vector<InitialScramUser> users;
  for (text = trimmed(text); !text.empty(); text = trimmed(text)) {
    std::optional<InitialScramUser> user = take_scram_user(text);
    if (!user || users.size() == kMaxInitialUsers) return std::nullopt;
    users.push_back(std::move(*user));
    take_prefix(text, ",");
  }
  return users;
}

bool check_initial_scram_users(const ConfigValue& value) { return parse_initial_scram_users(value.text).has_value(); }

}  // namespace pelton::broker
