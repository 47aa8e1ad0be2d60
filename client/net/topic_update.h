// Validates the topics of a Metadata response and merges them into the cache.
#pragma once

#include <cstdint>
#include <functional>

#include "client/net/cluster.h"
#include "proto/messages/metadata.h"

namespace pelton::client::detail {

// Records an error, and keeps the known partitions without their leaders.
void set_topic_error(TopicMetadata& topic, Error error);

// Applies `update`, which came in a response of `version`. A partition keeps its cached state if the update has an
// older leader epoch. Returns whether another refresh is needed, because the update is stale, lacks a leader or has a
// retriable error.
bool update_topic(TopicMetadata& topic, const proto::MetadataResponse::MetadataResponseTopic& update, int16_t version,
                  const std::function<bool(int32_t)>& is_known_broker);

}  // namespace pelton::client::detail
