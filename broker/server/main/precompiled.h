// The headers that most folders of broker/ include, compiled once for all of them.
//
// No source may rely on this list. The debug build does not use it, and so finds an include that a file lacks.
#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <ranges>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/workers/helper_threads.h"
