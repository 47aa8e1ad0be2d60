// PrefixTally estimates which prefix of ids holds the most memory. Its size is fixed, and no call depends on the number
// of ids. An id counts for its first few prefixes that end at a separator, before a number or at its end.
//
// A MemoryGauge owns it, on one shard.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace pelton::broker {

class PrefixTally {
 public:
  static constexpr size_t kMaxPrefixBytes = 100;

  struct Prefix {
    std::string text;
    size_t bytes = 0;
  };

  // A negative number removes bytes that were added for the same id.
  void add(std::string_view id, int64_t bytes);
  // Returns the longest prefix that has nearly as many bytes as the largest.
  [[nodiscard]] Prefix largest() const;

 private:
  // The prefixes that share a bucket hold a majority vote, in which each byte counts once.
  struct Bucket {
    void add(std::string_view prefix, int64_t change);

    std::string leader;
    int64_t lead = 0;  // The leader has about this many bytes more than all others together.
    int64_t bytes = 0;
  };

  std::array<Bucket, 256> buckets_;
};

}  // namespace pelton::broker
