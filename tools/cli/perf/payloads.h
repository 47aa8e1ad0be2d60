// Supplies random capital letters, as Apache Kafka's tools do. They are generated once, so a value costs no CPU time.
// They repeat after 1 MiB, which is beyond what a codec sees in a batch of the default maximum size.
#pragma once

#include <cstdlib>
#include <string>
#include <string_view>

namespace pelton::cli {

class Payloads {
 public:
  // In every 100 bytes, `repeated_percent` bytes are the same letter.
  explicit Payloads(size_t size, size_t repeated_percent = 0) : size_(size), letters_(kPeriod + size, 'A') {
    unsigned short state[3] = {};
    for (size_t i = 0; i < letters_.size(); ++i) {
      if (i % 100 >= repeated_percent) letters_[i] = static_cast<char>('A' + ::nrand48(state) % 26);
    }
  }

  std::string_view next() {
    start_ = (start_ + size_) % kPeriod;
    return {letters_.data() + start_, size_};
  }

 private:
  static constexpr size_t kPeriod = 1024 * 1024;

  size_t size_;
  std::string letters_;
  size_t start_ = 0;
};

}  // namespace pelton::cli
