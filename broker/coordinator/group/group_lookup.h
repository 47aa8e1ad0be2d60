// Maps a group id to its coordinator.
#pragma once

#include <optional>
#include <string_view>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::broker::group {

// Returns nullopt if __consumer_offsets does not exist.
inline std::optional<coordinator::Place> coordinator_place(const CatalogSnapshot& catalog, std::string_view group_id) {
  return coordinator::place_of(catalog, kOffsetsTopic, group_id);
}

}  // namespace pelton::broker::group
