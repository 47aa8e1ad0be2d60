// Scripted histories that random faults reach only rarely. The seed still varies timing, shard counts and buffers.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "tests/sim/cluster/script.h"

namespace pelton::sim {

struct DirectedCase {
  std::string_view name;
  void (*run)(Script& script);
  bool fast_failover = false;
  bool tiered = false;
};

std::vector<DirectedCase> directed_cases();
// Returns the part of them in which a disk fails or loses files.
std::span<const DirectedCase> disk_cases();
// Returns the part of them in which brokers report each other.
std::span<const DirectedCase> failover_cases();
// Returns the part of them with tiered storage.
std::span<const DirectedCase> tiered_cases();
// Returns the part of them in which a replica is refilled or removed.
std::vector<DirectedCase> refill_cases();
// Returns the part of them in which replicas heal damaged batches.
std::vector<DirectedCase> healing_cases();
// Returns the part of them in which a partition recovers from an unclean election.
std::vector<DirectedCase> recovery_cases();
// Returns the part of them in which a load or a truncation rebuilds the state of a log.
std::vector<DirectedCase> load_cases();
// Returns the part of them in which a broker uses its copy of the metadata.
std::vector<DirectedCase> metadata_cases();
// Returns the part of them in which a leader is cut off from its followers.
std::vector<DirectedCase> handover_cases();
// Returns the part of them in which a removed replica stays eligible to lead.
std::vector<DirectedCase> eligibility_cases();
// Returns the part of them in which a leader is damaged at the minimum ISR.
std::vector<DirectedCase> min_isr_cases();
// Returns the part of them in which followers keep several fetches in flight.
std::vector<DirectedCase> pipeline_cases();
// Returns the part of them in which one follower holds back a commit.
std::vector<DirectedCase> stall_cases();

// Otherwise the journal and the tails' reserve take the first appends to a full disk.
inline void turn_tails_off(Script& s) {
  for (const int32_t id : kBrokerIds) s.machine(id).process.shard(0).storage.tail_budget->limit = 0;
}

}  // namespace pelton::sim
