#include "broker/core/config/resources.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <string_view>

#include "broker/core/common/answer_limit.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/config/broker_values.h"
#include "broker/core/config/request_size.h"
#include "broker/core/config/shared_budgets.h"
#include "reactor/core/cores.h"
#include "reactor/linux/cgroup.h"

namespace pelton::broker {
namespace {

constexpr size_t kMebibyte = size_t{1} << 20;
// A lower limit gets the budgets of this one, because smaller budgets could not hold a batch of the default size.
constexpr size_t kMinBudgetedMemory = 32 * kMebibyte;
constexpr size_t kMemoryPerShard = 64 * kMebibyte;
// A lower limit is tight, and reduces the budgets of the whole broker.
constexpr size_t kAmpleMemory = 2048 * kMebibyte;
// A lower limit reduces the amounts that each shard has to itself.
constexpr size_t kAmpleMemoryPerShard = 256 * kMebibyte;
// A worker thread may need the decompressed size of a batch, which is up to 100 MiB by default.
constexpr size_t kMemoryPerWorker = 256 * kMebibyte;
constexpr int kCoresForTwoWorkers = 4;

// cgroup v2 charges socket buffers, and autotuning lets each of them grow to several MiB. Below kMemoryForAutotuning
// they therefore start with a fixed size, which the kernel doubles, and the number of connections is bounded.
constexpr size_t kMemoryForAutotuning = 1024 * kMebibyte;
constexpr int32_t kFixedSocketBuffer = 64 * 1024;
constexpr size_t kMemoryPerConnection = size_t{256} * 1024;

constexpr std::string_view kDerived = "derived from the resource limits";

bool is_limited(const BrokerConfig& config) { return config.memory_bytes >= 0; }

size_t budgeted_memory(const BrokerConfig& config, const HostLimits& host) {
  if (!is_limited(config)) return host.machine_memory;
  return std::max(static_cast<size_t>(config.memory_bytes), kMinBudgetedMemory);
}

bool is_tight_per_shard(const BrokerConfig& config, size_t shards) {
  return is_limited(config) &&
         static_cast<size_t>(config.memory_bytes) < std::max(kAmpleMemory, shards * kAmpleMemoryPerShard);
}

// A quota of 1.5 cores needs two threads to be used up.
int cores_within_quota(const HostLimits& host) {
  if (!host.cpu_quota || *host.cpu_quota >= host.cores) return host.cores;
  return std::max(static_cast<int>(std::ceil(*host.cpu_quota)), 1);
}

std::string mebibytes(uint64_t bytes) {
  const double value = static_cast<double>(bytes) / kMebibyte;
  return fmt::format("{:.{}f} MiB", value, bytes % kMebibyte == 0 || value >= 100 ? 0 : 1);
}

bool is_explicit(const BrokerConfig& config, std::string_view key) { return text_of(config.layers, key) != nullptr; }

// Gives a key that is not set another default. The text lets DescribeConfigs and --check-config show the value.
template <class T>
void derive_default(BrokerConfig& config, const std::string& key, T& field, T value) {
  if (is_explicit(config, key) || field == value) return;
  field = value;
  config.layers.from_files[key] = fmt::format("{}", value);
  config.places[key] = kDerived;
}

void fit_shards(BrokerConfig& config, const HostLimits& host, std::vector<std::string>& warnings) {
  const int cores = cores_within_quota(host);
  const size_t memory = budgeted_memory(config, host);
  const size_t affordable = is_limited(config) ? std::max<size_t>(memory / kMemoryPerShard, 1) : SIZE_MAX;
  if (config.shards <= 0) config.shards = static_cast<int>(std::min(static_cast<size_t>(cores), affordable));
  if (config.shards > cores) {
    warnings.push_back(
        fmt::format("pelton.shards={} exceeds the {} cores available to this process; shards will share cores",
                    config.shards, cores));
  }
  if (static_cast<size_t>(config.shards) > affordable) {
    warnings.push_back(
        fmt::format("pelton.shards={} is more than one shard for each {} of the memory limit of {}; the "
                    "broker may run out of memory under load",
                    config.shards, mebibytes(kMemoryPerShard), mebibytes(memory)));
  }
  // A process with a quota, or with fewer shards than it could have, shares its cores with others like it. All of them
  // would pin their first shard to the same core.
  if (host.cpu_quota || (static_cast<size_t>(cores) > affordable && config.shards < cores)) {
    derive_default(config, "pelton.pin.shards", config.pin_shards, false);
  }
  if (host.cpu_quota && *host.cpu_quota <= config.shards && *host.cpu_quota < host.cores && config.busy_poll_us > 0) {
    warnings.push_back(
        fmt::format("pelton.busy.poll.us={} spends the CPU quota of {:g} cores on polling, and the "
                    "kernel may then throttle the broker; remove the key or raise the quota",
                    config.busy_poll_us, *host.cpu_quota));
  }
}

// Uploads and deletions leave 16 of the store's 64 threads to downloads.
void fit_tiering_jobs(BrokerConfig& config) {
  constexpr int32_t kMaxDefaultCopies = 32;
  constexpr int32_t kMaxDefaultDeletions = 16;
  const auto fit = [&](const std::string& key, int32_t& jobs, int32_t max_jobs) {
    derive_default(config, key, jobs, std::max(jobs, std::min(2 * config.shards, max_jobs)));
  };
  fit("remote.log.manager.copier.thread.pool.size", config.remote.max_copies, kMaxDefaultCopies);
  fit("remote.log.manager.expiration.thread.pool.size", config.remote.max_deletions, kMaxDefaultDeletions);
}

// Each other broker's followers need up to two sessions per shard. The number of brokers is unknown at startup, so each
// shard gets the slots that it would have among 4. The memory of the sessions has its own budget.
void fit_fetch_sessions(BrokerConfig& config) {
  const int32_t slots = config.max_fetch_sessions;
  const int64_t scaled = int64_t{slots} * config.shards / static_cast<int64_t>(kMaxEqualShares);
  derive_default(config, "max.incremental.fetch.session.cache.slots", config.max_fetch_sessions,
                 static_cast<int32_t>(std::clamp<int64_t>(scaled, slots, INT32_MAX)));
}

void fit_request_size(BrokerConfig& config, size_t memory, std::vector<std::string>& warnings) {
  // Further shards take turns with large requests (see FramePermits).
  const size_t shards = std::min(static_cast<size_t>(config.shards), kMaxEqualShares);
  const int32_t bytes = default_request_size(config, memory, shards);
  derive_default(config, "socket.request.max.bytes", config.socket_request_max_bytes, bytes);
  if (peak_of_request(config.socket_request_max_bytes) * shards > memory / 2) {
    warnings.push_back(
        fmt::format("Requests of socket.request.max.bytes={} on {} shards can exhaust the memory limit "
                    "of {}; lower that key or pelton.shards, or raise the limit",
                    config.socket_request_max_bytes, config.shards, mebibytes(memory)));
  }
}

void fit_sockets(BrokerConfig& config, size_t memory) {
  if (memory >= kMemoryForAutotuning) return;
  derive_default(config, "socket.receive.buffer.bytes", config.socket_receive_buffer_bytes, kFixedSocketBuffer);
  derive_default(config, "socket.send.buffer.bytes", config.socket_send_buffer_bytes, kFixedSocketBuffer);
  derive_default(config, "max.connections", config.connection_limits.all.max_connections,
                 static_cast<int32_t>(memory / kMemoryPerConnection));
  set_listener_limits(config);
}

// Apache Kafka's sample server.properties sets two of these keys to 100 KiB.
void warn_about_small_sockets(const BrokerConfig& config, std::vector<std::string>& warnings) {
  constexpr double kRoundTripsPerSecond = 50;
  const auto check = [&](std::string_view key, int64_t bytes) {
    if (bytes <= 0 || static_cast<size_t>(bytes) >= kMebibyte) return;
    warnings.push_back(
        fmt::format("{}={} limits each connection to about {:.1f} MiB/s over a round trip of 20 ms; remove the key to "
                    "let the buffers of busy connections grow",
                    key, bytes, static_cast<double>(bytes) * kRoundTripsPerSecond / kMebibyte));
  };
  check("socket.receive.buffer.bytes", config.socket_receive_buffer_bytes);
  check("socket.send.buffer.bytes", config.socket_send_buffer_bytes);
  constexpr std::string_view kReplicaKey = "replica.socket.receive.buffer.bytes";
  if (const std::string* text = text_of(config.layers, kReplicaKey); text && config.cluster.has_other_brokers()) {
    check(kReplicaKey, std::strtoll(text->c_str(), nullptr, 10));
  }
}

// The entries of the commit journals are dirty pages too, and a replay that has to postpone them holds them in memory.
// Together, the journals may take 1/8 of it.
int64_t journal_bytes_within(const BrokerConfig& config, size_t memory) {
  const size_t journals = static_cast<size_t>(config.shards) * std::max<size_t>(config.log_dirs.size(), 1);
  // More than 4 shards share their files, so each can do with less.
  const size_t min_share = 4 * kMebibyte / std::max<size_t>(config.shards, 4);
  return static_cast<int64_t>(std::bit_floor(std::max(memory / 8 / journals, min_share)));
}

void set_request_budgets(const BrokerConfig& config, size_t shards, MemoryBudgets& budgets) {
  constexpr size_t kMinDefaultShare = 64 * kMebibyte;
  constexpr size_t kMaxDecodedRequest = 16 * kMebibyte;
  constexpr size_t kMinReadBuffers = kMebibyte / 2;
  const auto largest = static_cast<size_t>(config.socket_request_max_bytes);
  const size_t per_shard = budgets.memory / shards;
  if (is_tight_per_shard(config, shards) && config.queued_max_request_bytes <= 0) {
    // A request that is larger than the budget is still received, one at a time (see ReceivePool).
    budgets.receive_buffers = std::max(per_shard / 8, 4 * kMebibyte);
    budgets.read_buffers = per_shard / 32;
    budgets.request_memory = budgets.receive_buffers;
  } else {
    const size_t share = config.queued_max_request_bytes > 0
                             ? static_cast<size_t>(config.queued_max_request_bytes) / shards
                             : std::max(per_shard / 8, kMinDefaultShare);
    // The largest request fits, together with the buffer of half its size from which it is copied.
    budgets.receive_buffers = std::max(share, std::bit_ceil(largest) * 3 / 2);
    budgets.read_buffers = budgets.receive_buffers / 2;
    budgets.request_memory = std::max(share, std::min(largest, kMaxDecodedRequest));
  }
  budgets.read_buffers = std::max(budgets.read_buffers, kMinReadBuffers);
}

}  // namespace

const HostLimits& host_limits() {
  static const HostLimits kLimits = [] {
    const CgroupLimits cgroup = read_cgroup_limits();
    HostLimits host{.cores = std::max(static_cast<int>(allowed_cores().size()), 1),
                    .cpu_quota = cgroup.cpu_quota,
                    .machine_memory = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE))};
    if (cgroup.memory_bytes && *cgroup.memory_bytes < host.machine_memory) {
      host.cgroup_memory = cgroup.memory_bytes;
      host.memory_stat_path = cgroup.memory_stat_path;
    }
    return host;
  }();
  return kLimits;
}

MemoryBudgets memory_budgets(const BrokerConfig& config, size_t shards, const HostLimits& host) {
  MemoryBudgets budgets{.memory = budgeted_memory(config, host), .limited = is_limited(config)};
  const size_t memory = budgets.memory;
  const bool tight = budgets.limited && memory < kAmpleMemory;
  // A tight limit lowers a fixed budget to a fraction of the memory.
  const auto fixed = [&](size_t bytes, size_t divisor) { return tight ? std::min(bytes, memory / divisor) : bytes; };
  const auto fixed_per_shard = [&](size_t bytes, size_t divisor) {
    return is_tight_per_shard(config, shards) ? std::min(bytes, memory / divisor / shards) : bytes;
  };
  const auto configured = [](int64_t bytes, size_t otherwise) {
    return bytes >= 0 ? static_cast<size_t>(bytes) : otherwise;
  };
  set_request_budgets(config, shards, budgets);
  budgets.kept_buffers = fixed_per_shard(8 * kMebibyte, 32);
  budgets.io_buffers = fixed_per_shard(17 * kMebibyte, 24);
  budgets.groups = configured(config.groups_max_bytes, memory / 8);
  budgets.transactions = configured(config.transactions.max_bytes, memory / 8);
  budgets.producers = configured(config.producers_max_bytes, memory / 8);
  budgets.share_partitions = memory / 8;
  budgets.leader_responses = configured(config.cluster.leader_response_bytes, memory / (tight ? 16 : 8));
  budgets.tails = config.tail_bytes >= 0 ? config.tail_bytes : std::min(256 * kMebibyte, memory / (tight ? 32 : 16));
  budgets.fetch_sessions = fixed(64 * kMebibyte, 32);  // 64 MiB hold about 300,000 partitions.
  budgets.subscriptions = fixed(128 * kMebibyte, 32);  // 128 MiB hold about 200,000.
  budgets.compaction_keys = configured(config.log_cleaner_dedupe_bytes, 0);
  if (!is_explicit(config, "log.cleaner.dedupe.buffer.size")) {
    budgets.compaction_keys = fixed(budgets.compaction_keys, 16);
  }
  budgets.worker_output = std::max(fixed(64 * kMebibyte, 32), std::min(shards * 16 * kMebibyte, memory / 32));
  budgets.dirty_pages = budgets.limited ? memory / 8 : 0;
  budgets.recompressed_batches = fixed(64 * kMebibyte, 8);
  budgets.large_response = fixed_per_shard(kMaxAnswerBytes + kMaxEncodedBytes, 4);
  return budgets;
}

int64_t partition_limit(const BrokerConfig& config, const HostLimits& host) {
  constexpr size_t kMemoryPerPartition = 8 * 1024;
  if (config.max_partitions >= 0) return config.max_partitions;
  return static_cast<int64_t>(budgeted_memory(config, host) / kMemoryPerPartition);
}

int worker_thread_count(const BrokerConfig& config, const HostLimits& host) {
  const int wanted = std::max(config.shards, cores_within_quota(host) >= kCoresForTwoWorkers ? 2 : 1);
  const size_t affordable = budgeted_memory(config, host) / kMemoryPerWorker;
  return static_cast<int>(std::clamp<size_t>(affordable, 1, static_cast<size_t>(wanted)));
}

std::vector<std::string> fit_to_limits(BrokerConfig& config, const HostLimits& host) {
  std::vector<std::string> warnings;
  if (host.cgroup_memory && !is_limited(config)) {
    config.memory_bytes = static_cast<int64_t>(*host.cgroup_memory);
  } else if (host.cgroup_memory && static_cast<uint64_t>(config.memory_bytes) > *host.cgroup_memory) {
    warnings.push_back(
        fmt::format("pelton.memory.bytes={} exceeds the cgroup's memory limit of {}; the kernel may "
                    "kill the broker under load",
                    config.memory_bytes, mebibytes(*host.cgroup_memory)));
  }
  fit_shards(config, host, warnings);
  if (config.remote.enabled) fit_tiering_jobs(config);
  if (config.cluster.has_other_brokers()) fit_fetch_sessions(config);
  warn_about_small_sockets(config, warnings);
  const size_t memory = budgeted_memory(config, host);
  const int64_t journal_bytes = journal_bytes_within(config, memory);
  if (!is_explicit(config, "pelton.journal.bytes")) config.grown_journal_bytes = journal_bytes;
  if (!is_tight_per_shard(config, static_cast<size_t>(config.shards))) return warnings;
  if (memory < kMemoryPerShard) {
    warnings.push_back(fmt::format(
        "The memory limit of {} bytes is below {}; the broker assumes {} and may run out of memory under load",
        config.memory_bytes, mebibytes(kMemoryPerShard), mebibytes(memory)));
  }
  if (memory < kAmpleMemory) fit_request_size(config, memory, warnings);
  fit_sockets(config, memory);
  derive_default(config, "pelton.journal.bytes", config.journal_bytes, std::min(config.journal_bytes, journal_bytes));
  return warnings;
}

bool is_derived(const BrokerConfig& config, const std::string& key) {
  const auto place = config.places.find(key);
  return place != config.places.end() && place->second == kDerived;
}

std::vector<std::string> describe_resources(const BrokerConfig& config, const HostLimits& host) {
  const MemoryBudgets budgets = memory_budgets(config, static_cast<size_t>(config.shards), host);
  std::string_view source = "the machine";
  if (budgets.limited) {
    source = host.cgroup_memory == static_cast<uint64_t>(config.memory_bytes) ? "the cgroup" : "pelton.memory.bytes";
  }
  const std::string quota = host.cpu_quota ? fmt::format("CPU quota {:g}", *host.cpu_quota) : "no CPU quota";
  std::vector<std::string> lines{
      fmt::format("Resources: {} cores, {}, memory {} from {}; {} shards, {}", host.cores, quota,
                  mebibytes(budgets.memory), source, config.shards, config.pin_shards ? "pinned" : "not pinned"),
      fmt::format("Memory budgets: per shard, receive buffers {}, read buffers {}, requests {}; in total, groups "
                  "{}, transactions {}, compaction {}, producers {}",
                  mebibytes(budgets.receive_buffers), mebibytes(budgets.read_buffers),
                  mebibytes(budgets.request_memory), mebibytes(budgets.groups), mebibytes(budgets.transactions),
                  mebibytes(budgets.compaction_keys), mebibytes(budgets.producers))};
  if (is_derived(config, "socket.request.max.bytes")) {
    lines.push_back(fmt::format(
        "The memory limit lowers socket.request.max.bytes to {}; set that key if a topic's max.message.bytes is larger",
        config.socket_request_max_bytes));
  }
  return lines;
}

}  // namespace pelton::broker
