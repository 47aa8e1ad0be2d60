// The commands that measure throughput and latency.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command perf_produce_command();
Command perf_consume_command();
Command perf_latency_command();

namespace perf {

// `perf run` and `perf compare` apply one load to one or more sides, in alternating rounds.
Command run_command();
Command compare_command();

}  // namespace perf

}  // namespace pelton::cli
