// Finds the topic that an administrative request concerns. It reads only the start of the body, and only when a request
// has been slow, so it also works for a request that the broker has forwarded to a controller.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/messages/api.h"
#include "reactor/base/bytes.h"

namespace pelton::broker {

// Returns a view into `body`, which may hold anything. It is empty if the request does not start with a topic's name.
std::string_view first_topic_name(proto::ApiKey api, int16_t version, Bytes body);

}  // namespace pelton::broker
