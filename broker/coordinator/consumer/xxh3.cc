// It follows the xxHash specification, which has one algorithm for each range of input sizes.
#include "broker/coordinator/consumer/xxh3.h"

#include <array>
#include <bit>
#include <cstring>

#include "reactor/base/check.h"

namespace pelton::broker::consumer_group {
namespace {

constexpr uint64_t kPrime32[] = {0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D};
constexpr uint64_t kPrime64[] = {0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63,
                                 0x27D4EB2F165667C5};
constexpr uint8_t kSecret[] =
    "\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe\x7c\x01\x81\x2c\xf7\x21\xad\x1c\xde\xd4\x6d\xe9\x83\x90\x97\xdb"
    "\x72\x40\xa4\xa4\xb7\xb3\x67\x1f\xcb\x79\xe6\x4e\xcc\xc0\xe5\x78\x82\x5a\xd0\x7d\xcc\xff\x72\x21"
    "\xb8\x08\x46\x74\xf7\x43\x24\x8e\xe0\x35\x90\xe6\x81\x3a\x26\x4c\x3c\x28\x52\xbb\x91\xc3\x00\xcb"
    "\x88\xd0\x65\x8b\x1b\x53\x2e\xa3\x71\x64\x48\x97\xa2\x0d\xf9\x4e\x38\x19\xef\x46\xa9\xde\xac\xd8"
    "\xa8\xfa\x76\x3f\xe3\x9c\x34\x3f\xf9\xdc\xbb\xc7\xc7\x0b\x4f\x1d\x8a\x51\xe0\x4b\xcd\xb4\x59\x31"
    "\xc8\x9f\x7e\xc9\xd9\x78\x73\x64\xea\xc5\xac\x83\x34\xd3\xeb\xc3\xc5\x81\xa0\xff\xfa\x13\x63\xeb"
    "\x17\x0d\xdd\x51\xb7\xf0\xda\x49\xd3\x16\x55\x26\x29\xd4\x68\x9e\x2b\x16\xbe\x58\x7d\x47\xa1\xfc"
    "\x8f\xf8\xb8\xd1\x7a\xd0\x31\xce\x45\xcb\x3a\x8f\x95\x16\x04\x28\xaf\xd7\xfb\xca\xbb\x4b\x40\x7e";
constexpr size_t kSecretBytes = 192;
constexpr size_t kStripeBytes = 64;
constexpr size_t kStripesPerBlock = 16;

template <class Word = uint64_t>
uint64_t little_endian(const uint8_t* bytes) {
  Word word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return std::endian::native == std::endian::little ? word : std::byteswap(word);
}

uint64_t secret_at(size_t offset) { return little_endian(kSecret + offset); }

uint64_t multiply_and_fold(uint64_t left, uint64_t right) {
  __uint128_t product = static_cast<__uint128_t>(left) * right;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

uint64_t avalanche(uint64_t hash) {
  hash = (hash ^ (hash >> 37)) * 0x165667919E3779F9;
  return hash ^ (hash >> 32);
}

uint64_t mix_16_bytes(const uint8_t* data, size_t secret) {
  return multiply_and_fold(little_endian(data) ^ secret_at(secret), little_endian(data + 8) ^ secret_at(secret + 8));
}

uint64_t hash_up_to_8(const uint8_t* data, size_t size) {
  constexpr uint64_t kMultiplier = 0x9FB21C651E98DF25;
  uint64_t hash = little_endian<uint32_t>(data + size - 4) + (little_endian<uint32_t>(data) << 32);
  hash ^= secret_at(8) ^ secret_at(16);
  hash = (hash ^ std::rotl(hash, 49) ^ std::rotl(hash, 24)) * kMultiplier;
  hash = (hash ^ ((hash >> 35) + size)) * kMultiplier;
  return hash ^ (hash >> 28);
}

uint64_t hash_up_to_16(const uint8_t* data, size_t size) {
  uint64_t low = little_endian(data) ^ secret_at(24) ^ secret_at(32);
  uint64_t high = little_endian(data + size - 8) ^ secret_at(40) ^ secret_at(48);
  return avalanche(size + std::byteswap(low) + high + multiply_and_fold(low, high));
}

uint64_t hash_up_to_128(const uint8_t* data, size_t size) {
  uint64_t hash = size * kPrime64[0];
  for (size_t i = 0; i <= (size - 1) / 32; ++i)
    hash += mix_16_bytes(data + 16 * i, 32 * i) + mix_16_bytes(data + size - 16 * (i + 1), 32 * i + 16);
  return avalanche(hash);
}

uint64_t hash_up_to_240(const uint8_t* data, size_t size) {
  uint64_t hash = size * kPrime64[0];
  for (size_t i = 0; i < 8; ++i) hash += mix_16_bytes(data + 16 * i, 16 * i);
  hash = avalanche(hash);
  for (size_t i = 8; i < size / 16; ++i) hash += mix_16_bytes(data + 16 * i, 16 * (i - 8) + 3);
  return avalanche(hash + mix_16_bytes(data + size - 16, 119));
}

void accumulate_stripe(std::array<uint64_t, 8>& lanes, const uint8_t* stripe, size_t secret) {
  for (size_t i = 0; i < lanes.size(); ++i) {
    uint64_t word = little_endian(stripe + 8 * i);
    uint64_t keyed = word ^ secret_at(secret + 8 * i);
    lanes[i ^ 1] += word;
    lanes[i] += (keyed & UINT32_MAX) * (keyed >> 32);
  }
}

uint64_t hash_long(const uint8_t* data, size_t size) {
  std::array<uint64_t, 8> lanes{kPrime32[2], kPrime64[0], kPrime64[1], kPrime64[2],
                                kPrime64[3], kPrime32[1], kPrime64[4], kPrime32[0]};
  for (size_t stripe = 0; stripe < (size - 1) / kStripeBytes; ++stripe) {
    accumulate_stripe(lanes, data + stripe * kStripeBytes, 8 * (stripe % kStripesPerBlock));
    if ((stripe + 1) % kStripesPerBlock != 0) continue;
    for (size_t i = 0; i < lanes.size(); ++i)
      lanes[i] = (lanes[i] ^ (lanes[i] >> 47) ^ secret_at(kSecretBytes - kStripeBytes + 8 * i)) * kPrime32[0];
  }
  accumulate_stripe(lanes, data + size - kStripeBytes, kSecretBytes - kStripeBytes - 7);
  uint64_t hash = size * kPrime64[0];
  for (size_t i = 0; i < lanes.size(); i += 2)
    hash += multiply_and_fold(lanes[i] ^ secret_at(11 + 8 * i), lanes[i + 1] ^ secret_at(19 + 8 * i));
  return avalanche(hash);
}

}  // namespace

uint64_t xxh3(Bytes input) {
  CHECK(input.size() >= 4, "the algorithms for shorter inputs are not implemented");
  if (input.size() <= 8) return hash_up_to_8(input.data(), input.size());
  if (input.size() <= 16) return hash_up_to_16(input.data(), input.size());
  if (input.size() <= 128) return hash_up_to_128(input.data(), input.size());
  if (input.size() <= 240) return hash_up_to_240(input.data(), input.size());
  return hash_long(input.data(), input.size());
}

}  // namespace pelton::broker::consumer_group
