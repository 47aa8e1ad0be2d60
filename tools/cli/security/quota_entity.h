// Shows the user, client id or IP address to which a quota applies.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/results.h"

namespace pelton::cli {

// Names are quoted, so that a user cannot be mistaken for the default.
inline ResultTable::Cell quota_entity_cell(const client::QuotaEntity& entity) {
  JsonObject json;
  std::vector<std::string> parts;
  for (const auto& [type, name] : entity) {
    json.bytes(type, name);
    parts.insert(parts.begin(), name ? fmt::format("{} '{}'", type, *name) : "default " + type);
  }
  return {fmt::format("{}", fmt::join(parts, ", ")), json.text()};
}

}  // namespace pelton::cli
