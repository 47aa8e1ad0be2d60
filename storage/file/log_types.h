// Small value types that the layers of storage/ exchange with each other and with the broker.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

namespace pelton::storage {

struct TopicPartition {
  std::string topic;
  int32_t partition = 0;
  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
  std::string directory_name() const { return topic + "-" + std::to_string(partition); }
};

// An offset and the position at which its batch begins, or would begin.
struct LogPosition {
  int64_t offset = 0;
  int64_t segment_base = 0;
  uint64_t position = 0;  // Counted in bytes from the start of the segment.
};

struct TimestampOffset {
  int64_t timestamp = -1;
  int64_t offset = -1;
  int32_t leader_epoch = -1;
};

struct EpochEnd {
  int32_t leader_epoch = -1;
  int64_t end_offset = -1;
};

enum class AppendOrigin : uint8_t { kClient, kCoordinator };

}  // namespace pelton::storage
