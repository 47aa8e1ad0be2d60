// Maps a share partition to its partition of __share_group_state, through the key `group:topicId:partition` that
// FindCoordinator also uses. The functions are pure.
#pragma once

#include <optional>
#include <string_view>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/core/shard/share_state_channel.h"

namespace pelton::broker::share_state {

// Returns nullopt if the text is not a key. The group id may contain colons.
std::optional<share::ShareKey> parse_share_key(std::string_view text);

// Returns nullopt if __share_group_state does not exist.
std::optional<coordinator::Place> place_of(const CatalogSnapshot& catalog, const share::ShareKey& key);

}  // namespace pelton::broker::share_state
