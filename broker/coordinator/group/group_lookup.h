// Maps a group id to its coordinator, and takes a request to that coordinator's shard.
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

// Runs `next` on the shard that coordinates the group. Returns false if no shard does (kNotCoordinator).
inline bool go_to_coordinator(BrokerShard& here, Request& request, std::string_view group_id, Request::Continue next) {
  return coordinator::route(here, request, kOffsetsTopic, group_id, next);
}

}  // namespace pelton::broker::group
