// The headers that most load programs include, compiled once for all of them. No source may rely on this list.
#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/topics.h"
