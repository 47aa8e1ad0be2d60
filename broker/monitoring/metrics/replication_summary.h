// The state of replication, as the metrics and the status page show it. Everything here is a value.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "broker/control/cluster/membership_status.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker {

// How far a follower is behind the end of its leader's log.
struct ReplicaLag {
  // Sums the records and keeps the longer time.
  void add(const ReplicaLag& other);

  std::optional<uint64_t> records;  // It is unknown until the follower has fetched from this leader.
  std::optional<uint64_t> ms;       // This is the time since it had all records. It is unknown outside the ISR.
};
using LagByBroker = std::map<int32_t, ReplicaLag>;

// The sums over partitions that this broker leads.
struct LeaderSummary {
  // Ignores a partition that this broker does not lead.
  void add(Partition& partition, uint64_t now_ns);

  uint64_t partitions = 0;
  uint64_t under_replicated = 0;
  uint64_t under_min_isr = 0;
  LagByBroker followers;
};

// The numbers of replicas that are online but cannot do all their work.
struct ImpairedReplicas {
  // The first ones are in the order of Impairment.
  static constexpr std::array<std::string_view, 6> kCauses{"no_resources", "stalled",          "unreadable",
                                                           "failed",       "missing_segments", "unverified"};

  // Returns whether the replica counts as offline, because its partition has to do without it.
  bool add(Partition& partition);

  std::array<uint64_t, kCauses.size()> counts{};
};

// Replicas that a reassignment is adding do not count as missing.
bool is_under_replicated(const PartitionInfo& partition);
bool is_under_min_isr(const TopicInfo& topic, const PartitionInfo& partition);
// Returns whether the partition's high watermark follows that of its leader closely.
bool has_current_offsets(const BrokerShard& here, const Partition& partition);

// The sums over all partitions of the cluster. A partition without a leader counts only as such.
struct ClusterCensus {
  struct Broker {
    uint64_t leaders = 0;
    uint64_t replicas = 0;
    uint64_t out_of_sync = 0;
  };

  // It visits every partition, so it belongs on a worker thread.
  static ClusterCensus of(const CatalogSnapshot& catalog);

  uint64_t leaderless = 0;
  uint64_t under_replicated = 0;
  uint64_t under_min_isr = 0;
  std::map<int32_t, Broker> brokers;
};

struct MembershipSample {
  static constexpr std::array<std::string_view, 5> kStates{"starting", "recovering", "running", "fenced",
                                                           "shutting_down"};

  // Returns no value on a single node, and on any shard but kCatalogShard.
  static std::optional<MembershipSample> of(const BrokerShard& here);
  [[nodiscard]] bool running() const { return state == "running"; }

  std::string_view state;  // It is one of kStates.
  MembershipStatus status;
  int64_t lag_records = 0;
  std::optional<uint64_t> metadata_age_ms;  // This is the time since the last successful fetch.
};

}  // namespace pelton::broker
