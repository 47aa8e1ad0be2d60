// Base64 (RFC 4648).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton {

// The URL alphabet has no padding.
enum class Base64Alphabet : uint8_t { kStandard, kUrl };

std::string encode_base64(std::string_view bytes, Base64Alphabet alphabet = Base64Alphabet::kStandard);
// Accepts only the canonical encoding, so no two texts decode to the same bytes.
std::optional<std::string> decode_base64(std::string_view text, Base64Alphabet alphabet = Base64Alphabet::kStandard);
// Accepts any number of digits, but no padding. It ignores the bits that follow the last whole byte.
std::optional<std::string> decode_base64_digits(std::string_view digits, Base64Alphabet alphabet);

}  // namespace pelton
