// Broker keys: consumer, share and streams groups.
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

// Apache Kafka accepts class names too. Assignors that exist only as Java classes are left out.
void consumer_assignors(BrokerConfig& config, const ConfigValue& value) {
  std::vector<std::string> names;
  for (const std::string& name : value.list) {
    if (std::string_view known = built_in_assignor(name); !known.empty()) names.emplace_back(known);
  }
  if (!names.empty()) config.consumer_groups.assignors = std::move(names);
}

void migration_policy(BrokerConfig& config, const ConfigValue& value) {
  std::string policy = ascii_lowercase(value.text);
  config.consumer_groups.upgrade = policy == "bidirectional" || policy == "upgrade";
  config.consumer_groups.downgrade = policy == "bidirectional" || policy == "downgrade";
}

void rebalance_protocols(BrokerConfig& config, const ConfigValue& value) {
  config.consumer_groups.enabled = std::ranges::count(value.list, "consumer") > 0;
  config.streams_groups.enabled = std::ranges::count(value.list, "streams") > 0;
}

void dead_letter_prefix(BrokerConfig& config, const ConfigValue& value) {
  config.share_groups.dead_letter_prefix = value.text;
}

void rack_aware_tags(BrokerConfig& config, const ConfigValue& value) {
  config.streams_groups.rack_aware_tags = value.list;
}

constexpr BrokerKey kNewGroupTable[] = {
    acts("errors.deadletterqueue.auto.create.topics.enable", any(kBoolean), "false", kMedium, kClusterWide,
         "Whether a missing dead-letter topic is created.",
         part<&B::share_groups, &ShareGroupConfig::create_dead_letter_topics>),
    acts("errors.deadletterqueue.topic.name.prefix", any(kString), "dlq.", kMedium, kClusterWide,
         "Prefix that the name of every dead-letter topic must have.",
         dead_letter_prefix),
    acts("group.consumer.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide,
         "Minimum time between two assignments of a consumer group.",
         part<&B::consumer_groups, &ConsumerGroupConfig::assignment_interval_ms>),
    internal(acts("group.consumer.assignor.offload.enable", any(kBoolean), "true", kMedium, kClusterWide,
         "Whether large assignments are computed on the worker pool.",
         part<&B::consumer_groups, &ConsumerGroupConfig::offload_assignor>)),
    acts("group.consumer.assignors", not_empty(kList), "uniform,range", kMedium, kReadOnly,
         "Assignors that consumer groups may choose: uniform and range. The first is the default.",
         consumer_assignors),
    acts("group.consumer.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Heartbeat interval of consumer group members.",
         part<&B::consumer_groups, &ConsumerGroupConfig::heartbeat_interval_ms>),
    acts("group.consumer.max.assignment.interval.ms", at_least(kInt, 0), "15000", kMedium, kReadOnly,
         "Maximum consumer.assignment.interval.ms of a group."),
    acts("group.consumer.max.heartbeat.interval.ms", at_least(kInt, 1), "15000", kMedium, kReadOnly,
         "Maximum consumer.heartbeat.interval.ms of a group."),
    acts("group.consumer.max.session.timeout.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly,
         "Maximum consumer.session.timeout.ms of a group."),
    acts("group.consumer.max.size", at_least(kInt, 1), "2147483647", kMedium, kReadOnly,
         "Maximum number of members in a consumer group.",
         part<&B::consumer_groups, &ConsumerGroupConfig::max_size>),
    acts("group.consumer.migration.policy",
         any_case_of("DISABLED,DOWNGRADE,UPGRADE,BIDIRECTIONAL"), "bidirectional", kMedium, kReadOnly,
         "Directions in which a group with members may change between the classic and the consumer protocol.",
         migration_policy),
    acts("group.consumer.min.assignment.interval.ms", at_least(kInt, 0), "0", kMedium, kReadOnly,
         "Minimum consumer.assignment.interval.ms of a group."),
    acts("group.consumer.min.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Minimum consumer.heartbeat.interval.ms of a group."),
    acts("group.consumer.min.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Minimum consumer.session.timeout.ms of a group."),
    internal(acts("group.consumer.regex.refresh.interval.ms", at_least(kInt, 10'000), "600000", kMedium, kReadOnly,
         "Interval after which the topics of a pattern subscription are looked up again.",
         part<&B::consumer_groups, &ConsumerGroupConfig::regex_refresh_interval_ms>)),
    acts("group.consumer.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Time without a heartbeat after which a member is removed from its consumer group.",
         part<&B::consumer_groups, &ConsumerGroupConfig::session_timeout_ms>),
    acts("group.coordinator.rebalance.protocols",
         some_of("consumer,classic,share,streams"), "classic,consumer,streams", kMedium, kReadOnly,
         "Group protocols that clients may use. Classic groups are always enabled, and share.version alone "
         "enables share groups.",
         rebalance_protocols),
    acts("group.share.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide,
         "Minimum time between two assignments of a share group.",
         part<&B::share_groups, &ShareGroupConfig::assignment_interval_ms>),
    internal(acts("group.share.assignor.offload.enable", any(kBoolean), "true", kMedium, kClusterWide,
         "Whether large assignments are computed on the worker pool.",
         part<&B::share_groups, &ShareGroupConfig::offload_assignor>)),
    idle(kNewGroups, "group.share.assignors", not_empty(kList), "simple", kMedium, kReadOnly),
    acts("group.share.delivery.count.limit", between(kInt, 2, 10), "5", kMedium, kReadOnly,
         "Number of deliveries after which a share group gives up a record.",
         part<&B::share_groups, &ShareGroupConfig::delivery_count_limit>),
    internal(idle(kNewGroups, "group.share.dlq.manager.class.name", any(kString),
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
         "Maximum number of share sessions on this broker.",
         part<&B::share_groups, &ShareGroupConfig::max_sessions>),
    acts("group.share.max.size", between(kInt, 1, 1000), "200", kMedium, kReadOnly,
         "Maximum number of members in a share group.",
         part<&B::share_groups, &ShareGroupConfig::max_size>),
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
    internal(idle(kNewGroups, "group.share.persister.class.name", any(kString),
                  "org.apache.kafka.server.share.persister.DefaultStatePersister", kMedium, kReadOnly)),
    acts("group.share.record.lock.duration.ms", between(kInt, 1000, 3'600'000), "30000", kMedium, kReadOnly,
         "Time for which a member of a share group holds a delivered record.",
         part<&B::share_groups, &ShareGroupConfig::lock_duration_ms>),
    acts("group.share.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Time without a heartbeat after which a member is removed from its share group.",
         part<&B::share_groups, &ShareGroupConfig::session_timeout_ms>),
    internal(acts("group.streams.acceptable.recovery.lag", at_least(kLong, 0), "10000", kMedium, kReadOnly,
         "Lag up to which a warm-up task counts as caught up. It is passed on to clients.",
         part<&B::streams_groups, &StreamsGroupConfig::acceptable_recovery_lag>)),
    acts("group.streams.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide,
         "Minimum time between two assignments of a streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::assignment_interval_ms>),
    internal(acts("group.streams.assignor.offload.enable", any(kBoolean), "true", kMedium, kClusterWide,
         "Whether large assignments are computed on the worker pool.",
         part<&B::streams_groups, &StreamsGroupConfig::offload_assignor>)),
    idle(kNewGroups, "group.streams.assignors", not_empty(kList), "sticky", kMedium, kReadOnly),
    acts("group.streams.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Heartbeat interval of streams group members.",
         part<&B::streams_groups, &StreamsGroupConfig::heartbeat_interval_ms>),
    acts("group.streams.initial.rebalance.delay.ms", at_least(kInt, 0), "3000", kMedium, kReadOnly,
         "Delay of the first assignment of an empty streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::initial_rebalance_delay_ms>),
    acts("group.streams.max.assignment.interval.ms", at_least(kInt, 0), "15000", kMedium, kReadOnly,
         "Maximum streams.assignment.interval.ms of a group."),
    acts("group.streams.max.heartbeat.interval.ms", at_least(kInt, 1), "15000", kMedium, kReadOnly,
         "Maximum streams.heartbeat.interval.ms of a group."),
    acts("group.streams.max.session.timeout.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly,
         "Maximum streams.session.timeout.ms of a group."),
    acts("group.streams.max.size", at_least(kInt, 1), "2147483647", kMedium, kReadOnly,
         "Maximum number of members in a streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::max_size>),
    acts("group.streams.max.standby.replicas", at_least(kInt, 0), "2", kMedium, kReadOnly,
         "Maximum streams.num.standby.replicas of a group."),
    internal(idle(kNewGroups, "group.streams.max.warmup.replicas", at_least(kInt, 0), "20", kMedium,
                  kReadOnly)),
    acts("group.streams.min.assignment.interval.ms", at_least(kInt, 0), "0", kMedium, kReadOnly,
         "Minimum streams.assignment.interval.ms of a group."),
    acts("group.streams.min.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly,
         "Minimum streams.heartbeat.interval.ms of a group."),
    acts("group.streams.min.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Minimum streams.session.timeout.ms of a group."),
    internal(acts("group.streams.min.task.offset.interval.ms", at_least(kInt, 1), "15000", kMedium, kReadOnly,
         "Minimum streams.task.offset.interval.ms of a group.")),
    acts("group.streams.num.standby.replicas", at_least(kInt, 0), "0", kMedium, kReadOnly,
         "Number of standby tasks for each stateful task.",
         part<&B::streams_groups, &StreamsGroupConfig::standby_replicas>),
    internal(idle(kNewGroups, "group.streams.num.warmup.replicas", at_least(kInt, 0), "2", kMedium,
                  kReadOnly)),
    acts("group.streams.rack.aware.assignment.tags", any(kList), "", kLow, kReadOnly,
         "Client tags that every member of a streams group should have.",
         rack_aware_tags),
    acts("group.streams.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Time without a heartbeat after which a member is removed from its streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::session_timeout_ms>),
    internal(acts("group.streams.task.offset.interval.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly,
         "Interval at which members of streams groups report the offsets of their tasks.",
         part<&B::streams_groups, &StreamsGroupConfig::task_offset_interval_ms>)),
    idle(kNewGroups, "group.streams.topology.description.plugin.class", any(kClass), kNull, kMedium,
         kReadOnly),
    idle(kNewGroups, "share.coordinator.append.linger.ms", at_least(kInt, -1), "-1", kMedium, kReadOnly),
    idle(kNewGroups, "share.coordinator.cached.buffer.max.bytes", at_least(kInt, 524'288), "1048588",
         kMedium, kClusterWide),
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
         "Compression codec of __share_group_state.",
         part<&B::share_state, &ShareStateConfig::compression_codec>),
    with_cluster_default("2", acts("share.coordinator.state.topic.min.isr", at_least(kShort, 1), "1", kHigh,
         kReadOnly,
         "min.insync.replicas of __share_group_state. In a cluster the default is 2. A single node always uses 1.",
         part<&B::share_state, &ShareStateConfig::min_isr>)),
    acts("share.coordinator.state.topic.num.partitions", at_least(kInt, 1), "50", kHigh, kReadOnly,
         "Number of partitions of __share_group_state.",
         part<&B::share_state, &ShareStateConfig::partitions>),
    internal(acts("share.coordinator.state.topic.prune.interval.ms", at_least(kInt, 1), "300000", kLow, kReadOnly,
         "Interval at which obsolete records of __share_group_state are deleted.",
         part<&B::share_state, &ShareStateConfig::prune_interval_ms>)),
    with_cluster_default("3", acts("share.coordinator.state.topic.replication.factor", at_least(kShort, 1),
         "1",
         kHigh,
         kReadOnly,
         "Replication factor of __share_group_state. In a cluster the default is 3. A single node always uses 1.",
         part<&B::share_state, &ShareStateConfig::replication_factor>)),
    acts("share.coordinator.state.topic.segment.bytes", at_least(kInt, 1), "104857600", kHigh, kReadOnly,
         "Segment size of __share_group_state.",
         part<&B::share_state, &ShareStateConfig::segment_bytes>),
    idle(kThreads, "share.coordinator.threads", at_least(kInt, 1), "1", kMedium, kReadOnly),
    acts("share.coordinator.write.timeout.ms", at_least(kInt, 1), "5000", kHigh, kReadOnly,
         "Time for which a write to __share_group_state waits for its commit.",
         part<&B::share_state, &ShareStateConfig::write_timeout_ms>),
    idle(kNewGroups, "share.fetch.purgatory.purge.interval.requests", any(kInt), "1000", kMedium, kReadOnly),
};

}  // namespace

std::span<const BrokerKey> new_group_key_table() { return kNewGroupTable; }

}  // namespace pelton::broker
