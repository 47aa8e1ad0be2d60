// The headers that most folders of broker/ include, compiled once for all of them.
//
// No source may rely on this list; tools/check --includes finds a file that does. A change to any header that the list
// reaches rebuilds the whole broker, so it omits those of partitions, replicas and connections, which change often.
#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <ranges>

#include "broker/core/metadata/replay.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer.h"
#include "broker/security/auth/authorize.h"
#include "reactor/base/event_log.h"
#include "reactor/workers/helper_threads.h"
