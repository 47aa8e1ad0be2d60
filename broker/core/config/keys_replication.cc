// Broker keys: replication.
#include "broker/core/config/cluster_member.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void replica_selector(BrokerConfig& config, const ConfigValue& value) {
  config.cluster.rack_aware_reads = value.text == kRackAwareSelector;
}

constexpr BrokerKey kReplicationTable[] = {
    idle(kReplication, "alter.log.dirs.replication.quota.window.num", at_least(kInt, 1), "11", kLow,
         kReadOnly),
    idle(kReplication, "alter.log.dirs.replication.quota.window.size.seconds", at_least(kInt, 1), "1", kLow,
         kReadOnly),
    idle(kController, "auto.leader.rebalance.enable", any(kBoolean), "true", kHigh, kReadOnly),
    acts("default.replication.factor", any(kInt), "1", kMedium, kReadOnly,
         "Replication factor of automatically created topics in a cluster. If it is not set, the controller's "
         "value applies. A single node always has 1 replica.",
         cluster_number<&ClusterConfig::default_replication_factor>),
    internal(in_cluster(acts(
        "follower.replication.throttled.rate", at_least(kLong, 0), kForever, kMedium, kClusterWide,
        "Bytes per second that the broker fetches for the topics' follower.replication.throttled.replicas.",
        cluster_number<&ClusterConfig::follower_throttled_rate>))),
    internal(in_cluster(acts(
        "leader.replication.throttled.rate", at_least(kLong, 0), kForever, kMedium, kClusterWide,
        "Bytes per second that the broker sends for the topics' leader.replication.throttled.replicas.",
        cluster_number<&ClusterConfig::leader_throttled_rate>))),
    internal(acts(
        "replica.alter.log.dirs.io.max.bytes.per.second", at_least(kLong, 0), kForever, kMedium, kClusterWide,
        "Bytes per second at which replicas move between log directories.",
        cluster_number<&ClusterConfig::log_move_rate>)),
    idle(kController, "leader.imbalance.check.interval.seconds", at_least(kLong, 1), "300", kHigh,
         kReadOnly),
    acts("min.insync.replicas", at_least(kInt, 1), "1", kHigh, kClusterWide,
         "Minimum number of in-sync replicas for an acks=all write. It is capped by a partition's number of "
         "replicas, so it has no effect on a single node.",
         cluster_number<&ClusterConfig::min_insync_replicas>),
    idle(kThreads, "num.replica.alter.log.dirs.threads", any(kInt), kNull, kHigh, kReadOnly),
    idle(kThreads, "num.replica.fetchers", at_least(kInt, 1), "1", kHigh, kClusterWide),
    in_cluster(acts(
        "replica.fetch.backoff.ms", at_least(kInt, 0), "1000", kMedium, kReadOnly,
        "Longest time that a follower waits before it fetches a partition again after an error.",
        cluster_number<&ClusterConfig::replica_fetch_backoff_ms>)),
    in_cluster(acts(
        "replica.fetch.max.bytes", at_least(kInt, 0), "1048576", kMedium, kReadOnly,
        "Bytes that a follower requests for each partition. A larger batch is still replicated.",
        cluster_number<&ClusterConfig::replica_fetch_max_bytes>)),
    in_cluster(acts(
        "replica.fetch.min.bytes", any(kInt), "1", kHigh, kReadOnly,
        "Bytes that a follower's fetch waits for.",
        cluster_number<&ClusterConfig::replica_fetch_min_bytes>)),
    in_cluster(acts(
        "replica.fetch.response.max.bytes", at_least(kInt, 0), "10485760", kMedium, kReadOnly,
        "Bytes that a follower requests in one fetch. A larger batch is still replicated.",
        cluster_number<&ClusterConfig::replica_fetch_response_max_bytes>)),
    in_cluster(acts(
        "replica.fetch.wait.max.ms", any(kInt), "500", kHigh, kReadOnly,
        "Time that a follower's fetch waits at the leader for records.",
        cluster_number<&ClusterConfig::replica_fetch_wait_max_ms>)),
    acts("replica.high.watermark.checkpoint.interval.ms", any(kLong), "5000", kHigh, kReadOnly,
         "Maximum interval between writes of the high watermark checkpoint. Applies only if set and positive; the file "
         "is also written with the recovery point checkpoint.",
         number<&B::high_watermark_checkpoint_interval_ms>),
    in_cluster(acts(
        "replica.lag.time.max.ms", any(kLong), "30000", kHigh, kReadOnly,
        "Time after which a follower that has not caught up is removed from the ISR.",
        cluster_number<&ClusterConfig::replica_lag_time_max_ms>)),
    in_cluster(acts(
        "replica.selector.class", any(kString), kNull, kMedium, kReadOnly,
        "With org.apache.kafka.common.replica.RackAwareReplicaSelector, consumers read from a replica in their "
        "own rack. No other class is supported.",
        replica_selector)),
    in_cluster(acts(
        "replica.socket.receive.buffer.bytes", any(kInt), "65536", kHigh, kReadOnly,
        "Receive buffer size (SO_RCVBUF) of connections to other brokers. Applies only if set and positive; otherwise "
        "the kernel tunes the buffer.")),
    in_cluster(acts(
        "replica.socket.timeout.ms", any(kInt), "30000", kHigh, kReadOnly,
        "Time that a leader has to respond to a follower.",
        cluster_number<&ClusterConfig::replica_socket_timeout_ms>)),
    idle(kReplication, "replication.quota.window.num", at_least(kInt, 1), "11", kLow, kReadOnly),
    idle(kReplication, "replication.quota.window.size.seconds", at_least(kInt, 1), "1", kLow, kReadOnly),
    idle(kController, "unclean.leader.election.enable", any(kBoolean), "false", kHigh, kClusterWide),
    internal(idle(kController, "unclean.leader.election.interval.ms", at_least(kLong, 1), "300000", kMedium,
                  kReadOnly)),
};

}  // namespace

std::span<const BrokerKey> replication_key_table() { return kReplicationTable; }

}  // namespace pelton::broker
