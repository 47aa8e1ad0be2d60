// ShardSample: what one shard tells for one scrape: plain copies, so that the page can be written
// elsewhere. ShardSampler collects the shard's partitions and groups in steps.
//
// Owner: the scrape; filled on the shard that it samples, read after all shards have finished.
// Invariant: bounded: past the limits the rest is counted and left out.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/transaction/transaction_coordinator.h"
#include "broker/core/common/readable_range.h"
#include "broker/core/common/request_metrics.h"
#include "broker/core/config/config_size.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/share_progress.h"
#include "broker/core/shard/share_state_channel.h"
#include "broker/data/share/share_counters.h"
#include "broker/monitoring/metrics/group_sampler.h"
#include "broker/monitoring/metrics/log_outline.h"
#include "broker/monitoring/metrics/replication_summary.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_limits.h"
#include "broker/network/net/tls_connections.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_walk.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/tiering/tiering_status.h"
#include "broker/replica/verifier/verifier_status.h"
#include "broker/security/quota/throttle_counts.h"
#include "reactor/core/work_budget.h"
#include "reactor/workers/helper_threads.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::broker {

struct PartitionSample {
  std::string topic;
  int32_t index = 0;
  int64_t log_start = 0;
  int64_t log_end = 0;
  int64_t high_watermark = 0;
  int64_t last_stable = 0;
  int64_t listed_end = 0;
  int64_t records_end = 0;  // Only transaction markers lie between this offset and the high watermark.
  uint64_t bytes = 0;
  bool leads = true;
  bool current = true;  // It is false for a follower outside the ISR.
  Uuid topic_id{};
  int64_t monotonic_ms = 0;  // The sample was taken at these two times.
  int64_t wall_ms = 0;
  LogOutline outline{};
};

struct SharePartitionSample {
  std::string group;
  std::string_view topic;  // It points into the sample's catalog.
  int32_t partition = 0;
  share::ShareProgress progress;
};

// The key is a topic and a partition. It points into the samples of a scrape.
using ReadableRanges = std::map<std::pair<std::string_view, int32_t>, ReadableRange>;

struct DiskWorkSample {
  std::string directory;  // It is the first log directory on the disk.
  bool paced = false;
  std::array<storage::DiskScheduler::Totals, storage::kDiskWorkNames.size()> work;
};

// Of the whole process. Not nested below: an optional of a nested class with default member values cannot be
// filled before the outer class is complete (clang refuses it).
struct ProcessSample {
  HelperThreads::Usage helpers;
  uint64_t helper_bytes_limit = 0;
  ConfigTotals configs;
  uint64_t offline_log_directories = 0;
  uint64_t memory_limit = 0;
  uint64_t producer_memory_used = 0;
  uint64_t producer_memory_limit = 0;
  double cpu_limit = 0;
  VerifierStatus verifier;
  std::vector<DiskWorkSample> disks;
};

struct MemoryFillSample {
  std::string_view budget;  // It is a literal.
  double fill = 0;
  std::string largest_prefix;
};

struct ShardSample {
  ShardId shard = 0;
  ShardCounters counters;
  storage::StorageCounters storage;
  uint64_t messages_sent = 0;
  uint64_t turns = 0;
  uint64_t stalled_turns = 0;
  uint64_t longest_turn_ns = 0;
  uint64_t busy_poll_ns = 0;
  uint64_t open_connections = 0;
  uint64_t requests_in_flight = 0;
  uint64_t unsent_bytes = 0;
  uint64_t request_memory_used = 0;
  uint64_t request_memory_limit = 0;
  // Of all shards; told by the one that counts them.
  std::vector<ConnectionLimits::ListenerCount> listeners;
  uint64_t connections_most = 0;
  uint64_t connections_waited = 0;
  std::vector<TlsWatch::Facts> tls_listeners;
  TlsConnections tls_connections;
  uint64_t buffer_bytes_used = 0;
  uint64_t buffer_bytes_limit = 0;
  uint64_t delayed_fetches = 0;
  uint64_t delayed_produces = 0;
  uint64_t fetch_watches = 0;
  uint64_t produce_watches = 0;
  uint64_t group_memory_used = 0;
  uint64_t group_memory_limit = 0;
  uint64_t group_requests_turned_away = 0;
  transaction::TransactionCounters transactions;
  int64_t oldest_transaction_ms = 0;  // This is an age.
  uint64_t transaction_memory_used = 0;
  uint64_t transaction_memory_limit = 0;
  uint64_t transaction_requests_rejected = 0;
  share::ShareCounters shares;
  uint64_t share_state_memory_used = 0;
  uint64_t share_state_memory_limit = 0;
  uint64_t share_state_requests_rejected = 0;
  std::array<MemoryFillSample, 3> memory_fills;
  std::optional<ProcessSample> process;  // told by the catalog's shard
  uint64_t fetch_sessions = 0;
  uint64_t fetch_session_partitions = 0;
  uint64_t fetch_session_bytes = 0;
  uint64_t fetch_session_evictions = 0;
  uint64_t partition_count = 0;
  uint64_t offline_partitions = 0;
  uint64_t unopened_partitions = 0;
  uint64_t damaged_partitions = 0;
  uint64_t damaged_offsets = 0;
  std::optional<MembershipSample> membership;
  ImpairedReplicas impaired;
  LeaderSummary led;
  IsrCounters isr;
  FollowerCounters follower_counters;
  std::map<int32_t, int> pipeline_depths;
  FollowerStatus followed;
  RequestMetrics::ByApi requests;
  std::vector<ErrorCount> errors;
  quota::ThrottleCounts throttled;
  TopicTraffic traffic;
  // All samples of a scrape share one catalog. `topics` has an element for each of its first topics, which is empty if
  // this shard does not have the topic yet or has already deleted it.
  std::shared_ptr<const CatalogSnapshot> catalog;
  std::vector<std::optional<TopicTraffic>> topics;
  std::vector<PartitionSample> partitions;
  std::optional<RemoteReport> remote;
  std::vector<std::pair<size_t, TieringStatus>> tiered;  // The number is a position in `partitions`.
  uint64_t tiered_loading = 0;
  uint64_t remote_losses = 0;
  std::vector<SharePartitionSample> share_partitions;
  GroupsSample groups;
  uint64_t left_out = 0;  // It counts the partitions and share partitions beyond the limits.
};

// How many series of one shard a scrape may hold.
struct SampleLimits {
  size_t partitions = 0;
  size_t offsets = 0;  // It applies to committed offsets, and separately to share partitions.
  size_t topics = 10'000;
  size_t group_name_bytes = 4 << 20;  // So does this. Each repeats the name of its group, which may have 32 KiB.
};

class ShardSampler {
 public:
  ShardSampler(const SampleLimits& limits, std::shared_ptr<const CatalogSnapshot> catalog);

  void begin(BrokerShard& here);
  // Does one step, and returns whether the sample is complete except for the groups.
  bool take_some(BrokerShard& here);
  // Does one step, and returns whether the groups are complete.
  bool take_groups(BrokerShard& here);
  const ShardSample& sample() const { return sample_; }

 private:
  void take_process(BrokerShard& here);
  bool take_topics(BrokerShard& here, WorkStep& step);
  bool take_transactions(BrokerShard& here, WorkStep& step);
  bool take_partitions(BrokerShard& here, WorkStep& step);
  void take_partition(const BrokerShard& here, Partition& partition, WorkStep& step);
  bool take_share_partitions(BrokerShard& here, WorkStep& step);
  void take_share_partition(const share::ShareKey& key, share::ShareProgress progress);

  SampleLimits limits_;
  ShardSample sample_;
  // Where the steps are; things may come and go between two of them.
  TopicsByName::Iterator topic_;
  int32_t transaction_coordinator_ = 0;  // It is -1 when all have been visited.
  std::string next_transactional_id_;
  PartitionWalk partitions_;
  GroupSampler groups_{limits_.offsets, limits_.group_name_bytes, sample_.groups};
  int32_t share_coordinator_ = 0;
  share::ShareKey next_share_key_;
};

}  // namespace pelton::broker
