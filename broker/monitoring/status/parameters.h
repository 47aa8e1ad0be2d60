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

class Parameters : public QueryString {
 public:
  using QueryString::QueryString;

  std::optional<NameKey> key(std::string_view name);
  // Reads a cursor of the form TOPIC:PARTITION. A topic name cannot contain a colon.
  std::optional<std::pair<std::string, int32_t>> partition_cursor();
};

}  // namespace pelton::broker::status
