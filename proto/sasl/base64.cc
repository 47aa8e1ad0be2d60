#include "proto/sasl/base64.h"

#include <openssl/evp.h>

#include <algorithm>
#include <climits>

#include "reactor/base/bytes.h"

namespace pelton::proto::sasl {

std::string encode_base64(std::string_view bytes, Alphabet alphabet) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
  int size =
      EVP_EncodeBlock(reinterpret_cast<uint8_t*>(text.data()), as_bytes(bytes).data(), static_cast<int>(bytes.size()));
  text.resize(static_cast<size_t>(size));
  if (alphabet == Alphabet::kUrl) {
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    std::erase(text, '=');
  }
  return text;
}

std::optional<std::string> decode_base64(std::string_view text, Alphabet alphabet) {
  if (text.size() > INT_MAX / 2) return std::nullopt;
  std::string padded(text);
  if (alphabet == Alphabet::kUrl) {
    std::ranges::replace(padded, '-', '+');
    std::ranges::replace(padded, '_', '/');
    padded.append((4 - padded.size() % 4) % 4, '=');
  }
  std::string bytes(padded.size(), '\0');
  int size = EVP_DecodeBlock(reinterpret_cast<uint8_t*>(bytes.data()), as_bytes(padded).data(),
                             static_cast<int>(padded.size()));
  // OpenSSL decodes the padding as zero bytes, and tolerates white space and unused bits.
  size -= padded.ends_with("==") ? 2 : static_cast<int>(padded.ends_with('='));
  if (size < 0) return std::nullopt;
  bytes.resize(static_cast<size_t>(size));
  if (encode_base64(bytes, alphabet) != text) return std::nullopt;
  return bytes;
}

}  // namespace pelton::proto::sasl
