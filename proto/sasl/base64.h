// Base64 (RFC 4648), as SCRAM and JSON Web Tokens use it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::proto::sasl {

// The URL alphabet has no padding.
enum class Alphabet : uint8_t { kStandard, kUrl };

std::string encode_base64(std::string_view bytes, Alphabet alphabet = Alphabet::kStandard);
// Accepts only the canonical encoding, so no two texts decode to the same bytes.
std::optional<std::string> decode_base64(std::string_view text, Alphabet alphabet = Alphabet::kStandard);

}  // namespace pelton::proto::sasl
