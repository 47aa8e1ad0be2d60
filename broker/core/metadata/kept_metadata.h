// KeptMetadata: encoded answers to Metadata of all topics. Consumers of a pattern, and some clients always, ask for
// that again and again, and it stays the same until the catalog changes.
//
// Owner shard: one; cleared with each new catalog. Holds kMostAnswers and kMostBytes at most; the oldest goes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "reactor/base/bytes.h"

namespace pelton::broker {

class KeptMetadata {
 public:
  static constexpr size_t kMostAnswers = 8;
  static constexpr size_t kMostBytes = size_t{4} << 20;  // 150,000 partitions

  // All beside the catalog that the answer depends on, for a client that may see every topic.
  struct Asker {
    int16_t version = 0;
    std::string listener;
    std::string dialled;  // host and port
    std::string advertised_name{};
    bool operator==(const Asker&) const = default;
  };

  // The body, valid until the next change; empty: none is kept.
  Bytes find(const Asker& asker) const;
  // Of an asker that has none.
  void keep(Asker asker, std::vector<uint8_t> body);
  void clear() { answers_.clear(); }

  // A shard builds one response over several event loop iterations at a time, which bounds the memory for them and lets
  // the next request use the cached result.
  bool is_building() const { return building_; }
  void set_building(bool building) { building_ = building; }

 private:
  struct Answer {
    Asker asker;
    std::vector<uint8_t> body;
  };
  size_t bytes() const;

  std::vector<Answer> answers_;
  bool building_ = false;
};

}  // namespace pelton::broker
