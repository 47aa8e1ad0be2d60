// KeyOffsets: the newest offset of each key of a log, for its compaction. A key is known by 128 bits of a hash with a
// secret (SipHash-2-4), so that nobody can make two that are taken for one.
//
// Owner: one thread at a time. Memory grows with the keys, up to a limit; 24 bytes for each, up to twice that while
// the table is sparse.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "reactor/base/bytes.h"

namespace pelton::storage {

class KeyOffsets {
 public:
  using Secret = std::array<uint64_t, 4>;
  // Returns whether the map may grow to this many bytes, although they exceed max_bytes.
  using Reserve = std::function<bool(size_t)>;

  KeyOffsets(size_t max_bytes, const Secret& secret, Reserve reserve = nullptr);

  // Offsets come ascending. False: there is no room for another key.
  bool put(Bytes key, int64_t offset);
  // -1: the key is not there.
  int64_t find(Bytes key) const;

 private:
  struct Entry {
    uint64_t first = 0;
    uint64_t second = 0;
    int64_t offset = -1;  // -1: free
  };
  Entry hashed(Bytes key) const;
  // Where the key is, or the free place that it would take.
  size_t place_of(const Entry& key) const;
  bool grow();

  Secret secret_;
  size_t max_bytes_;
  Reserve reserve_;
  size_t count_ = 0;
  std::vector<Entry> table_;  // its size is a power of two
};

// SipHash-2-4 (Aumasson, Bernstein).
uint64_t sip_hash(uint64_t key0, uint64_t key1, Bytes bytes);

}  // namespace pelton::storage
