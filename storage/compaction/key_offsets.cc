#include "storage/compaction/key_offsets.h"

#include <bit>
#include <cstring>
#include <utility>

namespace pelton::storage {
namespace {

constexpr size_t kFirstSize = 1024;

uint64_t load_little(const uint8_t* from) {
  uint64_t word;
  std::memcpy(&word, from, sizeof word);
  return std::endian::native == std::endian::little ? word : __builtin_bswap64(word);
}

struct SipState {
  uint64_t a, b, c, d;

  void rounds(int count) {
    for (; count > 0; --count) {
      a += b;
      c += d;
      b = std::rotl(b, 13) ^ a;
      d = std::rotl(d, 16) ^ c;
      a = std::rotl(a, 32);
      c += b;
      a += d;
      b = std::rotl(b, 17) ^ c;
      d = std::rotl(d, 21) ^ a;
      c = std::rotl(c, 32);
    }
  }
  void take(uint64_t word) {
    d ^= word;
    rounds(2);
    a ^= word;
  }
};

}  // namespace

uint64_t sip_hash(uint64_t key0, uint64_t key1, Bytes bytes) {
  SipState state{key0 ^ 0x736f6d6570736575, key1 ^ 0x646f72616e646f6d, key0 ^ 0x6c7967656e657261,
                 key1 ^ 0x7465646279746573};
  size_t whole = bytes.size() & ~size_t{7};
  for (size_t at = 0; at < whole; at += 8) state.take(load_little(bytes.data() + at));
  uint64_t last = static_cast<uint64_t>(bytes.size()) << 56;
  for (size_t at = whole; at < bytes.size(); ++at) last |= uint64_t{bytes[at]} << (8 * (at - whole));
  state.take(last);
  state.c ^= 0xff;
  state.rounds(4);
  return state.a ^ state.b ^ state.c ^ state.d;
}

KeyOffsets::KeyOffsets(size_t max_bytes, const Secret& secret, Reserve reserve)
    : secret_(secret), max_bytes_(max_bytes), reserve_(std::move(reserve)) {}

KeyOffsets::Entry KeyOffsets::hashed(Bytes key) const {
  return {sip_hash(secret_[0], secret_[1], key), sip_hash(secret_[2], secret_[3], key)};
}

size_t KeyOffsets::place_of(const Entry& key) const {
  size_t mask = table_.size() - 1;
  size_t at = key.first & mask;
  while (table_[at].offset >= 0 && (table_[at].first != key.first || table_[at].second != key.second)) {
    at = (at + 1) & mask;
  }
  return at;
}

// Three quarters full at the most. The first table is there whatever the limit.
bool KeyOffsets::grow() {
  if (table_.empty()) {
    table_.resize(kFirstSize);
    return true;
  }
  if (count_ < table_.size() / 4 * 3) return true;
  const size_t bytes = 3 * table_.size() * sizeof(Entry);  // the old one and one of twice its size
  if (bytes > max_bytes_ && !(reserve_ && reserve_(bytes))) return false;
  std::vector<Entry> old(table_.size() * 2);
  old.swap(table_);
  for (const Entry& entry : old) {
    if (entry.offset >= 0) table_[place_of(entry)] = entry;
  }
  return true;
}

bool KeyOffsets::put(Bytes key, int64_t offset) {
  Entry entry = hashed(key);
  entry.offset = offset;
  if (!table_.empty()) {
    Entry& known = table_[place_of(entry)];
    if (known.offset >= 0) {
      known.offset = offset;
      return true;
    }
  }
  if (!grow()) return false;
  table_[place_of(entry)] = entry;
  ++count_;
  return true;
}

int64_t KeyOffsets::find(Bytes key) const {
  return table_.empty() ? -1 : table_[place_of(hashed(key))].offset;
}

}  // namespace pelton::storage
