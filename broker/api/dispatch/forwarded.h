// The admin APIs that a broker in a cluster passes to the active controller unchanged. The controller authorizes them.
#pragma once

#include "broker/network/net/api_handler.h"

namespace pelton::broker::forwarded_api {

// Returns the row that replaces or extends the dispatch table in a cluster, or null.
const ApiHandler* find(proto::ApiKey key);

}  // namespace pelton::broker::forwarded_api
