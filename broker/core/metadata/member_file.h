// The file with which a cluster member marks each of its log directories.
//
// Its first line is "kafka.broker.epoch=N": the last epoch with which Apache Kafka is known to have run on the
// directory, or -1. kInheritedLine follows if the broker had partitions before it first ran as a Pelton member.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string_view>

namespace pelton::broker {

inline constexpr std::string_view kKafkaEpochKey = "kafka.broker.epoch=";
inline constexpr std::string_view kInheritedLine = "inherited=true\n";

// Returns the broker epoch that follows `key` in `text`, or -1 if there is none.
inline int64_t epoch_after(std::string_view text, std::string_view key) {
  int64_t epoch = -1;
  if (const size_t found = text.find(key); found != std::string_view::npos) {
    std::from_chars(text.data() + found + key.size(), text.data() + text.size(), epoch);
  }
  return std::max<int64_t>(epoch, -1);
}

}  // namespace pelton::broker
