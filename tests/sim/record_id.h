// How the simulation names partitions and records.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace pelton::sim {

struct PartitionId {
  size_t topic = 0;  // It is an index into the model's topics.
  int32_t index = 0;
  friend auto operator<=>(const PartitionId&, const PartitionId&) = default;
};

// A record's id is unique among the records of transactional topics, and among those of the other topics.
struct RecordId {
  uint32_t producer = 0;
  uint32_t partition = 0;
  uint64_t number = 0;
  friend auto operator<=>(const RecordId&, const RecordId&) = default;
};
std::string to_string(const RecordId& id);

struct LogRecord {
  int64_t offset = 0;
  int64_t timestamp_ms = 0;
  bool control = false;
  bool transactional = false;
  std::optional<RecordId> id;  // It is empty for a control record and for a null value.
  std::map<std::string, std::string> headers;
};

}  // namespace pelton::sim
