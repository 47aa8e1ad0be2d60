// Broker keys: the node and the quorum.
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr BrokerKey kQuorumTable[] = {
    in_cluster(acts(
        "broker.heartbeat.interval.ms", any(kInt), "2000", kMedium, kReadOnly,
        "Interval between heartbeats to the active controller.",
        cluster_number<&ClusterConfig::heartbeat_interval_ms>)),
    acts("broker.id", any(kInt), "-1", kHigh, kReadOnly, "Older name of node.id."),
    acts("broker.rack", any(kString), kNull, kMedium, kReadOnly, "Rack of the broker, reported to clients.",
         text<&B::rack>),
    in_cluster(acts(
        "broker.session.timeout.ms", any(kInt), "9000", kMedium, kReadOnly,
        "Time without a heartbeat after which the controller fences the broker. Use the controllers' value.",
        cluster_number<&ClusterConfig::session_timeout_ms>)),
    in_cluster(acts(
        "controlled.shutdown.enable", any(kBoolean), "true", kMedium, kReadOnly,
        "Whether a broker that shuts down first lets the controller move its leaderships away.",
        part<&B::cluster, &ClusterConfig::controlled_shutdown>)),
    acts("controller.listener.names", not_empty(kList), kNull, kHigh, kReadOnly,
         "Names of the listeners that serve controller requests from admin tools (--bootstrap-controller). In a "
         "cluster, the first name selects the security settings for connections to the controllers."),
    internal(idle(kQuorum, "controller.performance.always.log.threshold.ms", at_least(kLong, 0), "2000",
                  kMedium, kReadOnly)),
    internal(idle(kQuorum, "controller.performance.sample.period.ms", at_least(kLong, 100), "60000", kMedium,
                  kReadOnly)),
    idle(kQuorum, "controller.quorum.append.linger.ms", at_least(kInt, 0), "25", kMedium, kReadOnly),
    idle(kQuorum, "controller.quorum.auto.join.enable", any(kBoolean), "false", kLow, kReadOnly),
    in_cluster(acts(
        "controller.quorum.bootstrap.servers", checked(kList, kServersForm, check_servers), "", kHigh, kReadOnly,
        "Addresses at which the broker finds the controllers. It overrides controller.quorum.voters.")),
    idle(kQuorum, "controller.quorum.election.backoff.max.ms", at_least(kInt, 0), "1000", kHigh, kReadOnly),
    idle(kQuorum, "controller.quorum.election.timeout.ms", at_least(kInt, 0), "1000", kHigh, kReadOnly),
    idle(kQuorum, "controller.quorum.fetch.max.bytes", at_least(kInt, 1), "1048576", kLow, kReadOnly),
    idle(kQuorum, "controller.quorum.fetch.snapshot.max.bytes", at_least(kInt, 1), "1048576", kLow,
         kReadOnly),
    idle(kQuorum, "controller.quorum.fetch.timeout.ms", at_least(kInt, 0), "2000", kHigh, kReadOnly),
    in_cluster(acts(
        "controller.quorum.request.timeout.ms", at_least(kInt, 0), "2000", kMedium, kReadOnly,
        "Time that a controller has to respond to a metadata fetch.",
        cluster_number<&ClusterConfig::quorum_request_timeout_ms>)),
    idle(kQuorum, "controller.quorum.retry.backoff.ms", at_least(kInt, 0), "20", kLow, kReadOnly),
    in_cluster(acts(
        "controller.quorum.voters", checked(kList, kVotersForm, check_voters), "", kHigh, kReadOnly,
        "The controllers of a static quorum, as id@host:port.")),
    acts("controller.quota.window.num", at_least(kInt, 1), "11", kLow, kReadOnly,
         "Number of windows whose controller_mutation_rate quota a client may use at once.",
         number<&BrokerConfig::mutation_quota_windows>),
    acts("controller.quota.window.size.seconds", at_least(kInt, 1), "1", kLow, kReadOnly,
         "Length of each window of the controller_mutation_rate quota.",
         number<&BrokerConfig::mutation_quota_window_seconds>),
    in_cluster(acts(
        "controller.socket.timeout.ms", any(kInt), "30000", kMedium, kReadOnly,
        "Time that the active controller has to respond to other requests, including forwarded ones.",
        cluster_number<&ClusterConfig::controller_timeout_ms>)),
    idle(kQuorum, "early.start.listeners", any(kList), kNull, kHigh, kReadOnly),
    in_cluster(acts(
        "initial.broker.registration.timeout.ms", any(kInt), "60000", kMedium, kReadOnly,
        "Time after which a broker that could not register with the controller exits.",
        cluster_number<&ClusterConfig::registration_timeout_ms>)),
    internal(acts("internal.metadata.delete.delay.millis", any(kLong), "60000", kLow, kReadOnly,
                  "Delay between removing a file from the metadata log and deleting it from disk.",
                  number<&B::metadata_delete_delay_ms>)),
    internal(acts("internal.metadata.log.segment.bytes", any(kInt), kNull, kLow, kReadOnly,
                  "metadata.log.segment.bytes without its lower bound, for tests.",
                  number<&B::metadata_small_segment_bytes>)),
    internal(idle(kQuorum, "internal.metadata.max.batch.size.in.bytes", any(kInt), "8388608", kLow,
                  kReadOnly)),
    acts("metadata.log.dir", any(kString), kNull, kHigh, kReadOnly,
         "Directory of the metadata log. If not set, the first of log.dirs."),
    acts("metadata.log.max.record.bytes.between.snapshots", at_least(kLong, 1), "20971520", kHigh, kReadOnly,
         "Bytes appended to the metadata log after which a new snapshot is written.",
         number<&B::metadata_snapshot_bytes>),
    acts("metadata.log.max.snapshot.interval.ms", at_least(kLong, 0), "3600000", kHigh, kReadOnly,
         "Once the oldest metadata change not in a snapshot is this old, the next change triggers a snapshot; 0 = no "
         "time-based snapshots.",
         number<&B::metadata_snapshot_interval_ms>),
    acts("metadata.log.segment.bytes", at_least(kInt, 8'388'608), "1073741824", kHigh, kReadOnly,
         "Size at which a metadata log segment is rolled.", number<&B::metadata_segment_bytes>),
    acts("metadata.log.segment.ms", any(kLong), "604800000", kHigh, kReadOnly,
         "Age at which a metadata log segment is rolled.", number<&B::metadata_segment_ms>),
    idle(kQuorum, "metadata.max.idle.interval.ms", at_least(kInt, 0), "500", kLow, kReadOnly),
    acts("metadata.max.retention.bytes", any(kLong), "104857600", kHigh, kReadOnly,
         "Total size of the metadata log and its snapshots above which old snapshots, and the log before them, are "
         "deleted. The newest snapshot is always kept. Negative = no limit.",
         number<&B::metadata_retention_bytes>),
    acts("metadata.max.retention.ms", any(kLong), "604800000", kHigh, kReadOnly,
         "Age above which a metadata snapshot, and the log before it, is deleted. The newest snapshot is always kept. "
         "Negative = no limit.",
         number<&B::metadata_retention_ms>),
    acts("node.id", at_least(kInt, 0), "1", kHigh, kReadOnly, "The broker's id in the cluster."),
    acts(
        "process.roles", some_of("broker,controller"), kNull, kHigh, kReadOnly,
        "With broker, the node joins a cluster of Apache Kafka controllers. If the key is not set or has both "
        "roles, the node is a cluster of its own."),
    internal(acts("server.max.startup.time.ms", at_least(kLong, 0), kForever, kMedium, kReadOnly,
                  "Time after which a broker that is still starting exits with code 1.",
                  number<&B::max_startup_time_ms>)),
    internal(acts("unstable.api.versions.enable", any(kBoolean), "false", kHigh, kReadOnly,
                  "Whether API versions that Apache Kafka has not finalized are served. It is meant for tests.")),
    internal(idle(kQuorum, "unstable.feature.versions.enable", any(kBoolean), "false", kHigh, kReadOnly)),
};

}  // namespace

std::span<const BrokerKey> quorum_key_table() { return kQuorumTable; }

}  // namespace pelton::broker
