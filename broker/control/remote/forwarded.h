// The admin APIs that a broker in a cluster passes to the active controller. The controller authorizes them,
// unless it has no authorizer (forwarded_permissions.h).
#pragma once

#include "broker/control/forward/forwarder.h"
#include "broker/core/request/request.h"

namespace pelton::broker::forwarded_api {

// Forwards the request and responds to it. See ControllerClient::submit().
void submit(Forwarder& forwarder, Request& request);

}  // namespace pelton::broker::forwarded_api
