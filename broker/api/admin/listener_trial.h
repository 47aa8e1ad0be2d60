// ListenerTrial: before a change of this broker's dynamic configuration touches the TLS or SASL of a listener, or opens
// one, a helper thread loads what it names and tries its port. A change that could not be used is refused instead of
// being kept and complained about.
//
// The request owns it, and it runs on the catalog's shard.
#pragma once

#include "broker/core/request/request.h"

namespace pelton::broker {

struct BrokerShard;
struct ConfigRequest;

// Changes loggers at once, the rest through the trial and the controller, then calls `respond`.
// `asked` is state of the request, its changes and `respond` filled in.
void change_configs(BrokerShard& here, Request& request, ConfigRequest& asked);

}  // namespace pelton::broker
