#include "reactor/base/uuid.h"

#include "reactor/base/base64.h"
#include "reactor/base/bytes.h"

namespace pelton {

std::string Uuid::to_string() const { return encode_base64(as_text(bytes), Base64Alphabet::kUrl); }

std::optional<Uuid> Uuid::parse(std::string_view text) {
  constexpr size_t kTextLength = 22;
  if (text.ends_with("==")) text.remove_suffix(2);  // Apache Kafka accepts the padding.
  if (text.size() != kTextLength) return std::nullopt;
  std::optional<std::string> decoded = decode_base64_digits(text, Base64Alphabet::kUrl);
  if (!decoded) return std::nullopt;
  Uuid id;
  std::memcpy(id.bytes.data(), decoded->data(), id.bytes.size());
  return id;
}

Uuid Uuid::from_random(uint64_t first, uint64_t second) {
  Uuid id;
  uint64_t halves[2] = {first, second};
  std::memcpy(id.bytes.data(), halves, sizeof halves);
  id.bytes[6] = static_cast<uint8_t>((id.bytes[6] & 0x0F) | 0x40);
  id.bytes[8] = static_cast<uint8_t>((id.bytes[8] & 0x3F) | 0x80);
  constexpr uint8_t kFirstCharacterIsDash = 0xF8;
  if ((id.bytes[0] & 0xFC) == kFirstCharacterIsDash) id.bytes[0] ^= 0x80;
  return id;
}

}  // namespace pelton
