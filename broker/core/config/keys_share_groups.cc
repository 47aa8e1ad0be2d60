// Broker keys: share groups, their coordinator and dead-letter queues.
#include <array>

#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void dead_letter_prefix(BrokerConfig& config, const ConfigValue& value) {
  config.share_groups.dead_letter_prefix = value.text;
}

constexpr auto kShareGroupKeys = std::to_array<BrokerKey>({
    acts("errors.deadletterqueue.auto.create.topics.enable", any(kBoolean), "false", kMedium, kClusterWide,
         "Whether a missing dead-letter topic is created.",
         part<&B::share_groups, &ShareGroupConfig::create_dead_letter_topics>),
    acts("errors.deadletterqueue.topic.name.prefix", any(kString), "dlq.", kMedium, kClusterWide,
         "Prefix that the name of every dead-letter topic must have.", dead_letter_prefix),
    acts("group.share.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide,
         "Minimum time between two assignments of a share group.",
         part<&B::share_groups, &ShareGroupConfig::assignment_interval_ms>),
    internal(acts("group.share.assignor.offload.enable", any(kBoolean), "true", kMedium, kClusterWide,
                  "Whether large assignments are computed on the worker pool.",
                  part<&B::share_groups, &ShareGroupConfig::offload_assignor>)),
    idle(kPlugins, "group.share.assignors", not_empty(kList), "simple", kMedium, kReadOnly),
    acts("group.share.delivery.count.limit", between(kInt, 2, 10), "5", kMedium, kReadOnly,
         "Number of deliveries after which a share group gives up a record.",
         part<&B::share_groups, &ShareGroupConfig::delivery_count_limit>),
    internal(idle(kPlugins, "group.share.dlq.manager.class.name", any(kString),
                  "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", kMedium, kReadOnly)),
    acts("group.share.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Heartbeat interval of share group members.",
         part<&B::share_groups, &ShareGroupConfig::heartbeat_interval_ms>),
    internal(acts("group.share.initialize.retry.interval.ms", at_least(kInt, 1), "30000", kLow, kReadOnly,
                  "Time after which the initialization of a share partition's state is repeated.",
                  part<&B::share_groups, &ShareGroupConfig::initialize_retry_interval_ms>)),
    acts("group.share.max.assignment.interval.ms", at_least(kInt, 0), "15000", kMedium, kReadOnly,
         "Maximum share.assignment.interval.ms of a group."),
    acts("group.share.max.delivery.count.limit", between(kInt, 5, 25), "10", kMedium, kReadOnly,
         "Maximum share.delivery.count.limit of a group."),
    acts("group.share.max.heartbeat.interval.ms", at_least(kInt, 1), "15000", kMedium, kReadOnly,
         "Maximum share.heartbeat.interval.ms of a group."),
    acts("group.share.max.partition.max.record.locks", between(kInt, 2000, 10'000), "4000", kMedium, kReadOnly,
         "Maximum share.partition.max.record.locks of a group."),
    acts("group.share.max.record.lock.duration.ms", between(kInt, 30'000, 3'600'000), "60000", kMedium, kReadOnly,
         "Maximum share.record.lock.duration.ms of a group."),
    acts("group.share.max.session.timeout.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly,
         "Maximum share.session.timeout.ms of a group."),
    acts("group.share.max.share.sessions", at_least(kInt, 1), "2000", kMedium, kReadOnly,
         "Maximum number of share sessions on this broker.", part<&B::share_groups, &ShareGroupConfig::max_sessions>),
    acts("group.share.max.size", between(kInt, 1, 1000), "200", kMedium, kReadOnly,
         "Maximum number of members in a share group.", part<&B::share_groups, &ShareGroupConfig::max_size>),
    acts("group.share.min.assignment.interval.ms", at_least(kInt, 0), "0", kMedium, kReadOnly,
         "Minimum share.assignment.interval.ms of a group."),
    acts("group.share.min.delivery.count.limit", between(kInt, 2, 5), "2", kMedium, kReadOnly,
         "Minimum share.delivery.count.limit of a group."),
    acts("group.share.min.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Minimum share.heartbeat.interval.ms of a group."),
    acts("group.share.min.partition.max.record.locks", between(kInt, 100, 2000), "100", kMedium, kReadOnly,
         "Minimum share.partition.max.record.locks of a group."),
    acts("group.share.min.record.lock.duration.ms", between(kInt, 1000, 30'000), "15000", kMedium, kReadOnly,
         "Minimum share.record.lock.duration.ms of a group."),
    acts("group.share.min.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Minimum share.session.timeout.ms of a group."),
    acts("group.share.partition.max.record.locks", between(kInt, 100, 10'000), "2000", kMedium, kReadOnly,
         "Maximum number of records of a partition that a share group has in flight.",
         part<&B::share_groups, &ShareGroupConfig::max_record_locks>),
    internal(idle(kPlugins, "group.share.persister.class.name", any(kString),
                  "org.apache.kafka.server.share.persister.DefaultStatePersister", kMedium, kReadOnly)),
    acts("group.share.record.lock.duration.ms", between(kInt, 1000, 3'600'000), "30000", kMedium, kReadOnly,
         "Time for which a member of a share group holds a delivered record.",
         part<&B::share_groups, &ShareGroupConfig::lock_duration_ms>),
    acts("group.share.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Time without a heartbeat after which a member is removed from its share group.",
         part<&B::share_groups, &ShareGroupConfig::session_timeout_ms>),
    idle(kGroupWrites, "share.coordinator.append.linger.ms", at_least(kInt, -1), "-1", kMedium, kReadOnly),
    idle(kGroupWrites, "share.coordinator.cached.buffer.max.bytes", at_least(kInt, 524'288), "1048588", kMedium,
         kClusterWide),
    internal(acts("share.coordinator.cold.partition.snapshot.interval.ms", at_least(kInt, 1), "300000", kLow, kReadOnly,
                  "Interval between the snapshots of an idle share partition.",
                  part<&B::share_state, &ShareStateConfig::cold_snapshot_interval_ms>)),
    acts("share.coordinator.load.buffer.size", at_least(kInt, 1), "5242880", kHigh, kReadOnly,
         "Bytes of __share_group_state that are read at a time during a load.",
         part<&B::share_state, &ShareStateConfig::load_buffer_bytes>),
    acts("share.coordinator.snapshot.update.records.per.snapshot", between(kInt, 0, 500), "500", kMedium, kReadOnly,
         "Number of updates between two snapshots of a share partition's state.",
         part<&B::share_state, &ShareStateConfig::updates_per_snapshot>),
    acts("share.coordinator.state.topic.compression.codec", any(kInt), "0", kHigh, kReadOnly,
         "Compression codec of __share_group_state.", part<&B::share_state, &ShareStateConfig::compression_codec>),
    with_cluster_default(
        "2",
        acts("share.coordinator.state.topic.min.isr", at_least(kShort, 1), "1", kHigh, kReadOnly,
             "min.insync.replicas of __share_group_state. In a cluster the default is 2. A single node always uses 1.",
             part<&B::share_state, &ShareStateConfig::min_isr>)),
    acts("share.coordinator.state.topic.num.partitions", at_least(kInt, 1), "50", kHigh, kReadOnly,
         "Number of partitions of __share_group_state.", part<&B::share_state, &ShareStateConfig::partitions>),
    internal(acts("share.coordinator.state.topic.prune.interval.ms", at_least(kInt, 1), "300000", kLow, kReadOnly,
                  "Interval at which obsolete records of __share_group_state are deleted.",
                  part<&B::share_state, &ShareStateConfig::prune_interval_ms>)),
    with_cluster_default(
        "3",
        acts("share.coordinator.state.topic.replication.factor", at_least(kShort, 1), "1", kHigh, kReadOnly,
             "Replication factor of __share_group_state. In a cluster the default is 3. A single node always uses 1.",
             part<&B::share_state, &ShareStateConfig::replication_factor>)),
    acts("share.coordinator.state.topic.segment.bytes", at_least(kInt, 1), "104857600", kHigh, kReadOnly,
         "Segment size of __share_group_state.", part<&B::share_state, &ShareStateConfig::segment_bytes>),
    idle(kThreads, "share.coordinator.threads", at_least(kInt, 1), "1", kMedium, kReadOnly),
    acts("share.coordinator.write.timeout.ms", at_least(kInt, 1), "5000", kHigh, kReadOnly,
         "Time for which a write to __share_group_state waits for its commit.",
         part<&B::share_state, &ShareStateConfig::write_timeout_ms>),
    idle(kPurgatory, "share.fetch.purgatory.purge.interval.requests", any(kInt), "1000", kMedium, kReadOnly),
});

}  // namespace

std::span<const BrokerKey> share_group_key_table() { return kShareGroupKeys; }

}  // namespace pelton::broker
