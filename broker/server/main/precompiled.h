// The headers that most folders of broker/ include, compiled once for all of them.
//
// No source may rely on this list. The debug build does not use it, and so finds an include that a file lacks.
#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <ranges>

#include "broker/core/metadata/replay.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/security/auth/authorize.h"
#include "reactor/base/event_log.h"
#include "reactor/workers/helper_threads.h"
