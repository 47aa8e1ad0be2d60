// The setting that creates the first SCRAM users. It has the syntax of `kafka-storage.sh format --add-scram`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_value.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::broker {

inline constexpr std::string_view kInitialScramUsersKey = "pelton.scram.initial.users";
inline constexpr std::string_view kInitialScramUsersForm =
    "a list of up to 100 entries such as SCRAM-SHA-512=[name=USER,password=PASSWORD], optionally with iterations "
    "(4096 to 16384), or with salt and saltedpassword in Base64 instead of password, and without ${...}";

// The limit applies to the user name, the salt and the salted password of a new credential.
inline constexpr size_t kMaxScramFieldBytes = 255;

// It has either a password, or a salt and a salted password.
struct InitialScramUser {
  proto::sasl::ScramHash hash;
  std::string name;
  std::string password;
  std::string salt;
  std::string salted_password;
  int32_t iterations = proto::sasl::kMinScramIterations;
};

std::optional<std::vector<InitialScramUser>> parse_initial_scram_users(std::string_view text);
bool check_initial_scram_users(const ConfigValue& value);

}  // namespace pelton::broker
