// Topics that the broker makes for itself when they are first needed.
#pragma once

#include <set>
#include <string_view>

#include "broker/control/controller/topic_changes.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"

namespace pelton::broker {

// How the broker makes an internal topic.
NewTopic internal_topic(std::string_view name, const BrokerConfig& config);

// In a cluster, starts to create topics with the broker's settings, and does not wait. The controller authorizes the
// client of `origin`, or the broker itself if that is null.
void create_in_cluster(BrokerShard& here, const std::set<std::string_view>& names, const Request* origin);

// Creates the topic when the catalog has not got it, then runs `next` on the shard that called. At once
// when it is there. When it could not be created `next` runs all the same and does not find it.
// In a cluster, `next` does not wait for the creation.
// `name` is one of the constants of well_known.h. request.state is kept.
void ensure_internal_topic(BrokerShard& here, Request& request, std::string_view name,
                           Request::Continue next);

}  // namespace pelton::broker
