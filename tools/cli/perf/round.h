// Runs the phases of one round against one side: produce and consume, unless the load omits them, and latency.
#pragma once

#include <map>
#include <string>

#include "tools/cli/connection/clients.h"
#include "tools/cli/perf/load.h"
#include "tools/cli/perf/perf_report.h"

namespace pelton::cli::perf {

struct PhaseResult {
  int64_t records = 0;
  double seconds = 0;
  double records_per_second = 0;
  double mib_per_second = 0;
  double client_cores = 0;
  bool client_limited = false;
  bool size_limited = false;
};

struct Round {
  PhaseResult produce;
  PhaseResult consume;
  PhaseResult latency;
  Latencies end_to_end;
  std::map<std::string, std::string> settings;  // These affect replication, durability and batching.
};

// `title` starts each progress line. After an interrupt, the result is incomplete and must be discarded.
Expected<Round> run_round(const Clients& clients, client::Admin& admin, const Load& load, const std::string& title);

}  // namespace pelton::cli::perf
