#include "reactor/base/base64.h"

namespace pelton {
namespace {

std::string_view base64_digits(Base64Alphabet alphabet) {
  return alphabet == Base64Alphabet::kUrl ? "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
                                          : "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
}

}  // namespace

std::string encode_base64(std::string_view bytes, Base64Alphabet alphabet) {
  const std::string_view digits = base64_digits(alphabet);
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  uint32_t bits = 0;
  int pending = 0;
  for (char byte : bytes) {
    bits = bits << 8 | static_cast<uint8_t>(byte);
    for (pending += 8; pending >= 6; pending -= 6) text += digits[(bits >> (pending - 6)) & 63];
  }
  if (pending > 0) text += digits[(bits << (6 - pending)) & 63];
  while (alphabet == Base64Alphabet::kStandard && text.size() % 4 != 0) text += '=';
  return text;
}

std::optional<std::string> decode_base64(std::string_view text, Base64Alphabet alphabet) {
  std::optional<std::string> bytes = decode_base64_digits(text.substr(0, text.find('=')), alphabet);
  if (!bytes || encode_base64(*bytes, alphabet) != text) return std::nullopt;
  return bytes;
}

std::optional<std::string> decode_base64_digits(std::string_view digits, Base64Alphabet alphabet) {
  const std::string_view known = base64_digits(alphabet);
  std::string bytes;
  bytes.reserve(digits.size() * 3 / 4);
  uint32_t bits = 0;
  int pending = 0;
  for (char digit : digits) {
    const size_t value = known.find(digit);
    if (value == std::string_view::npos) return std::nullopt;
    bits = bits << 6 | static_cast<uint32_t>(value);
    pending += 6;
    if (pending < 8) continue;
    pending -= 8;
    bytes += static_cast<char>(bits >> pending);
  }
  return bytes;
}

}  // namespace pelton
