// A snapshot of a cluster, and the rules that judge its health. Nothing here performs I/O.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pelton/cluster.h"
#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::cli {

using BrokerIds = std::vector<int32_t>;

bool has_id(const BrokerIds& ids, int32_t id);
// Keeps the order of `ids`.
BrokerIds without_ids(BrokerIds ids, const BrokerIds& removed);

// Limits a size that a broker has reported, so that the sum over all replicas cannot overflow.
inline uint64_t bounded_size(int64_t bytes) {
  return static_cast<uint64_t>(std::clamp<int64_t>(bytes, 0, int64_t{1} << 44));
}

// Applies the rule of broker/core/common/copy_rule.h to a broker's report.
bool counts_as_copy(const client::CopyIntegrity& copy);
// Returns whether a replica of a cluster would count without a hole in tiered storage, which only a leader reports.
bool has_complete_local_log(const client::CopyIntegrity& copy);
bool lack_the_same(const client::CopyIntegrity& one, const client::CopyIntegrity& other);

struct BrokerState {
  std::string address;
  std::string rack;
  std::string down_reason = "it is not registered";  // It is empty if the broker is unfenced and responds.
  std::vector<client::LogDirDescription> log_dirs;
  std::vector<client::BrokerProblem> problems;
  client::BrokerDetails details;  // It is empty unless read_broker_details() has found a broker that can tell.

  [[nodiscard]] bool up() const { return down_reason.empty(); }
  // Returns whether cordons leave no directory for a new replica.
  [[nodiscard]] bool cordoned() const;
  [[nodiscard]] bool has_severe_problem() const;
};

struct PartitionState {
  client::TopicPartition id;
  int32_t leader = -1;
  BrokerIds replicas;  // They include those in `adding` and `removing`.
  BrokerIds isr;
  BrokerIds adding;
  BrokerIds removing;
  size_t min_isr = 1;
  uint64_t bytes = 0;  // It is the size of the largest replica.
  BrokerIds offline;   // The controller cannot elect these replicas, even if they are in the ISR.
  // The only replica is up, but has no usable log. `leader` is then -1, although the metadata names that broker.
  bool log_failed = false;
  BrokerIds reporting;                                  // These replicas can report on their copies.
  std::map<int32_t, client::CopyIntegrity> incomplete;  // These replicas have responded, and do not count as copies.
  // If it is not empty, `adding` and `removing` come from this marker, and not from the controller (replica_removal.h).
  std::string move_marker;
  BrokerIds controller_adding;  // With a marker, the controller knows only these replicas as new ones.
  uint64_t write_rate = 0;      // Each replica receives about this many bytes per second, if they were sampled.

  [[nodiscard]] bool reassigning() const { return !adding.empty() || !removing.empty(); }
  // Metadata responses do not mark all internal topics, so the name decides.
  [[nodiscard]] bool internal() const { return id.topic.starts_with("__"); }
  // These return the replicas before and after the reassignment that is in progress, if there is one.
  [[nodiscard]] BrokerIds original() const { return without_ids(replicas, adding); }
  [[nodiscard]] BrokerIds target() const { return without_ids(replicas, removing); }
};

// The worst comes first. In state kIncomplete, all replicas are in sync, but one has missing or damaged records.
enum class Health { kOffline, kBelowMinIsr, kUnderReplicated, kIncomplete, kHealthy };

enum class StopEffect {
  kNone,
  kUnavoidable,  // The partition has too few replicas to stay writable, so waiting would not help.
  kHarmful,      // The partition would be offline or below its minimum ISR, because other replicas are no copies now.
};

// A replica on a broker that does not respond counts as out of sync, even before the controller has noticed.
struct ClusterState {
  std::string id;
  std::map<int32_t, BrokerState> brokers;  // They include unregistered brokers that have replicas.
  std::vector<PartitionState> partitions;  // They are sorted by id.
  std::map<std::string, std::string> topic_ids;
  client::QuorumDescription quorum;
  client::Error controller_error;  // It is set if no active controller responds.

  // Sets PartitionState::bytes from the replicas that the brokers have listed.
  void take_listed_sizes();
  [[nodiscard]] bool is_up(int32_t broker) const;
  // Returns null for an unknown partition.
  PartitionState* find(const client::TopicPartition& partition);
  [[nodiscard]] const PartitionState* find(const client::TopicPartition& partition) const;
  [[nodiscard]] BrokerIds live_isr(const PartitionState& partition) const;
  // Returns the members of the live ISR that count as copies.
  [[nodiscard]] BrokerIds copies(const PartitionState& partition) const;
  // Returns the other members of the live ISR, except those that are only busy, as while their log is being created.
  [[nodiscard]] BrokerIds lacking(const PartitionState& partition) const;
  // Returns whether an in-sync replica lacks records, and the last Pelton replicas that may have them are `leaving`. An
  // Apache Kafka replica is no substitute, because it does not report a gap that it has copied.
  [[nodiscard]] bool leaves_only_unproven_copies(const PartitionState& partition, const BrokerIds& leaving) const;
  [[nodiscard]] Health health(const PartitionState& partition) const;
  // Lists the partitions of the user's topics before the internal ones, and the worst of each first.
  [[nodiscard]] std::vector<const PartitionState*> unhealthy_partitions() const;
  [[nodiscard]] StopEffect stop_effect(const PartitionState& partition, int32_t broker) const;
  // A cancellation drops the replicas that are being added, even if the minimum ISR depends on them.
  [[nodiscard]] bool needs_adding_replicas(const PartitionState& partition) const;
};

// A replica lags if it is out of sync or does not count as a copy. It does not lag if it has no leader to copy from, or
// if a reassignment is still adding it.
bool replica_lags(const PartitionState& partition, int32_t broker);

}  // namespace pelton::cli
