// Maps a key (a group id or a transactional id) to its coordinator, and takes a request to that coordinator's shard.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/request/request.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::coordinator {

struct Place {
  Uuid topic_id;
  int32_t partition = 0;
  ShardId shard = 0;
};

// Returns nullopt if the internal topic does not exist.
std::optional<Place> place_of(const CatalogSnapshot& catalog, std::string_view topic, std::string_view key);

// Runs `next` on the shard that coordinates the key, inside the call if that is this shard. Returns false without
// running it if the internal topic does not exist.
bool route(BrokerShard& here, Request& request, std::string_view topic, std::string_view key, Request::Continue next);

// Replaces a wait for a coordinator's partition by the disk or the follower that has delayed its commits, if one has.
void explain_wait(BrokerShard& here, Wait& wait, uint64_t since_ns);

// Runs `next` on the shard `to`, as deferred work if that shard holds the request.
void continue_on(Request& request, ShardId to, Request::Continue next);

}  // namespace pelton::broker::coordinator
