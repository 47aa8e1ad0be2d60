// ListenerTrial: before a change of this broker's dynamic configuration touches the TLS or SASL of a listener, or opens
// one, a helper thread loads what it names and tries its port. A change that could not be used is refused instead of
// being kept and complained about.
//
// Owner: itself; lives on the catalog's shard from try_listener_changes() until the request goes on.
#pragma once

#include "broker/core/request/request.h"

namespace pelton::broker {

struct BrokerShard;

// `request.state` is a ConfigRequest. Goes on with `then` on this shard, at once when there is nothing to try;
// outcomes of refused changes are set by then.
void try_listener_changes(BrokerShard& here, Request& request, Request::Continue then);

}  // namespace pelton::broker
