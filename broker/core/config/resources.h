// The CPU and memory that the process may use, and the thread counts and memory budgets that follow from them.
// Every default budget is defined here. See docs/limits.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace pelton::broker {

struct BrokerConfig;

struct HostLimits {
  int cores = 1;                    // The affinity mask, which a cpuset restricts, has this many cores.
  std::optional<double> cpu_quota;  // The unit is one core.
  uint64_t machine_memory = 0;
  std::optional<uint64_t> cgroup_memory;  // This is set only if it is less than machine_memory.
  std::string memory_stat_path;           // This file has the counters of the cgroup that sets cgroup_memory.
};

// Returns the limits of this process. The first call reads them, and later calls from any thread return the same.
const HostLimits& host_limits();

// All sizes are in bytes.
struct MemoryBudgets {
  uint64_t memory = 0;   // The budgets are derived from this size.
  bool limited = false;  // `memory` comes from a cgroup or from pelton.memory.bytes.

  // These are the equal shares of each shard. shared_budgets.h lets shards borrow beyond the first three.
  size_t receive_buffers = 0;
  size_t read_buffers = 0;
  size_t request_memory = 0;
  size_t kept_buffers = 0;  // Each of the two buffer pools keeps this much free memory for reuse.
  size_t io_buffers = 0;    // The I/O backend leases these buffers for small requests.

  // These budgets apply to the whole broker.
  size_t groups = 0;
  size_t transactions = 0;
  size_t producers = 0;
  size_t share_partitions = 0;
  size_t fetch_sessions = 0;
  size_t subscriptions = 0;
  size_t leader_responses = 0;
  size_t tails = 0;
  size_t compaction_keys = 0;
  size_t worker_output = 0;
  size_t dirty_pages = 0;  // Above this, worker threads write the appends. It is 0 without a limit.

  // These budgets apply to one request.
  size_t recompressed_batches = 0;
  size_t large_response = 0;
};

// The limit is `config.memory_bytes`, in which fit_to_limits() stores the limit of the cgroup.
MemoryBudgets memory_budgets(const BrokerConfig& config, size_t shards, const HostLimits& host = host_limits());

// Returns the number of partitions up to which a single node creates topics.
int64_t partition_limit(const BrokerConfig& config, const HostLimits& host = host_limits());

// Returns the number of worker threads for compression and TLS handshakes.
int worker_thread_count(const BrokerConfig& config, const HostLimits& host = host_limits());

// Replaces the defaults in `config` that depend on the limits, such as `shards` and `pin_shards`. Returns warnings
// about explicit settings that do not fit the limits. Call it once, before the configuration is used.
std::vector<std::string> fit_to_limits(BrokerConfig& config, const HostLimits& host = host_limits());

// Returns whether fit_to_limits() has replaced the default of the key.
bool is_derived(const BrokerConfig& config, const std::string& key);

// Returns one line about the limits and one about the budgets, for a configuration that fit_to_limits() has adjusted.
std::vector<std::string> describe_resources(const BrokerConfig& config, const HostLimits& host = host_limits());

}  // namespace pelton::broker
