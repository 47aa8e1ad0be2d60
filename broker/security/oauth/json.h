// Parses untrusted JSON, and reads its members without exceptions.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::broker::oauth {

using Json = nlohmann::json;

// Fails unless the text is one object, nested at most 32 levels deep, in which no object repeats a member name.
std::optional<Json> parse_json_object(std::string_view text);

// Returns null if the member is missing or is JSON's null.
const Json* find_member(const Json& object, std::string_view name);
// Returns null if the member is missing or is not a string.
const std::string* find_string(const Json& object, std::string_view name);

}  // namespace pelton::broker::oauth
