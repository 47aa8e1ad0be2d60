// Parameters adds the cursors of the status page's routes to QueryString.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/monitoring/http/query_string.h"
#include "broker/monitoring/status/name_key.h"

namespace pelton::broker::status {

// The place of an item in a listing that is sorted by a number. Higher counts come first.
struct Rank {
  uint64_t count = 0;
  uint64_t id = 0;

  bool operator<(const Rank& other) const { return count != other.count ? count > other.count : id < other.id; }
  std::string cursor() const { return std::to_string(count) + ":" + std::to_string(id); }
};

class Parameters : public QueryString {
 public:
  using QueryString::QueryString;

  std::optional<NameKey> key(std::string_view name);
  // Reads a cursor of the form TOPIC:PARTITION. A topic name cannot contain a colon.
  std::optional<std::pair<std::string, int32_t>> partition_cursor();
  // Reads the result of Rank::cursor(). Without a cursor, it returns the first rank.
  Rank rank_cursor();
};

}  // namespace pelton::broker::status
