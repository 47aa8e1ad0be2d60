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
}

constexpr BrokerKey kNewGroupTable[] = {
    idle(kNewGroups, "errors.deadletterqueue.auto.create.topics.enable", any(kBoolean), "false", kMedium,
         kClusterWide),
    idle(kNewGroups, "errors.deadletterqueue.topic.name.prefix", any(kString), "dlq.", kMedium,
         kClusterWide),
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
         some_of("consumer,classic,share,streams"), "classic,consumer", kMedium, kReadOnly,
         "Group protocols that clients may use. Classic groups are always enabled; share and streams have no "
         "effect.",
         rebalance_protocols),
    idle(kNewGroups, "group.share.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide),
    internal(idle(kNewGroups, "group.share.assignor.offload.enable", any(kBoolean), "true", kMedium,
                  kClusterWide)),
    idle(kNewGroups, "group.share.assignors", not_empty(kList), "simple", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.delivery.count.limit", between(kInt, 2, 10), "5", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.share.dlq.manager.class.name", any(kString),
                  "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", kMedium, kReadOnly)),
    idle(kNewGroups, "group.share.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.share.initialize.retry.interval.ms", at_least(kInt, 1), "30000", kLow,
                  kReadOnly)),
    idle(kNewGroups, "group.share.max.assignment.interval.ms", at_least(kInt, 0), "15000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.share.max.delivery.count.limit", between(kInt, 5, 25), "10", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.max.heartbeat.interval.ms", at_least(kInt, 1), "15000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.share.max.partition.max.record.locks", between(kInt, 2000, 10'000), "4000",
         kMedium, kReadOnly),
    idle(kNewGroups, "group.share.max.record.lock.duration.ms", between(kInt, 30'000, 3'600'000), "60000",
         kMedium, kReadOnly),
    idle(kNewGroups, "group.share.max.session.timeout.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.max.share.sessions", at_least(kInt, 1), "2000", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.max.size", between(kInt, 1, 1000), "200", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.min.assignment.interval.ms", at_least(kInt, 0), "0", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.min.delivery.count.limit", between(kInt, 2, 5), "2", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.min.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.min.partition.max.record.locks", between(kInt, 100, 2000), "100", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.share.min.record.lock.duration.ms", between(kInt, 1000, 30'000), "15000",
         kMedium, kReadOnly),
    idle(kNewGroups, "group.share.min.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly),
    idle(kNewGroups, "group.share.partition.max.record.locks", between(kInt, 100, 10'000), "2000", kMedium,
         kReadOnly),
    internal(idle(kNewGroups, "group.share.persister.class.name", any(kString),
                  "org.apache.kafka.server.share.persister.DefaultStatePersister", kMedium, kReadOnly)),
    idle(kNewGroups, "group.share.record.lock.duration.ms", between(kInt, 1000, 3'600'000), "30000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.share.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.streams.acceptable.recovery.lag", at_least(kLong, 0), "10000", kMedium,
                  kReadOnly)),
    idle(kNewGroups, "group.streams.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium,
         kClusterWide),
    internal(idle(kNewGroups, "group.streams.assignor.offload.enable", any(kBoolean), "true", kMedium,
                  kClusterWide)),
    idle(kNewGroups, "group.streams.assignors", not_empty(kList), "sticky", kMedium, kReadOnly),
    idle(kNewGroups, "group.streams.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium, kReadOnly),
    idle(kNewGroups, "group.streams.initial.rebalance.delay.ms", at_least(kInt, 0), "3000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.streams.max.assignment.interval.ms", at_least(kInt, 0), "15000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.streams.max.heartbeat.interval.ms", at_least(kInt, 1), "15000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.streams.max.session.timeout.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly),
    idle(kNewGroups, "group.streams.max.size", at_least(kInt, 1), "2147483647", kMedium, kReadOnly),
    idle(kNewGroups, "group.streams.max.standby.replicas", at_least(kInt, 0), "2", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.streams.max.warmup.replicas", at_least(kInt, 0), "20", kMedium,
                  kReadOnly)),
    idle(kNewGroups, "group.streams.min.assignment.interval.ms", at_least(kInt, 0), "0", kMedium, kReadOnly),
    idle(kNewGroups, "group.streams.min.heartbeat.interval.ms", at_least(kInt, 1), "5000", kMedium,
         kReadOnly),
    idle(kNewGroups, "group.streams.min.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.streams.min.task.offset.interval.ms", at_least(kInt, 1), "15000",
                  kMedium, kReadOnly)),
    idle(kNewGroups, "group.streams.num.standby.replicas", at_least(kInt, 0), "0", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.streams.num.warmup.replicas", at_least(kInt, 0), "2", kMedium,
                  kReadOnly)),
    idle(kNewGroups, "group.streams.rack.aware.assignment.tags", any(kList), "", kLow, kReadOnly),
    idle(kNewGroups, "group.streams.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly),
    internal(idle(kNewGroups, "group.streams.task.offset.interval.ms", at_least(kInt, 1), "60000", kMedium,
                  kReadOnly)),
    idle(kNewGroups, "group.streams.topology.description.plugin.class", any(kClass), kNull, kMedium,
         kReadOnly),
    idle(kNewGroups, "share.coordinator.append.linger.ms", at_least(kInt, -1), "-1", kMedium, kReadOnly),
    idle(kNewGroups, "share.coordinator.cached.buffer.max.bytes", at_least(kInt, 524'288), "1048588",
         kMedium, kClusterWide),
    internal(idle(kNewGroups, "share.coordinator.cold.partition.snapshot.interval.ms", at_least(kInt, 1),
                  "300000", kLow, kReadOnly)),
    idle(kNewGroups, "share.coordinator.load.buffer.size", at_least(kInt, 1), "5242880", kHigh, kReadOnly),
    idle(kNewGroups, "share.coordinator.snapshot.update.records.per.snapshot", between(kInt, 0, 500), "500",
         kMedium, kReadOnly),
    idle(kNewGroups, "share.coordinator.state.topic.compression.codec", any(kInt), "0", kHigh, kReadOnly),
    idle(kNewGroups, "share.coordinator.state.topic.min.isr", at_least(kShort, 1), "1", kHigh, kReadOnly),
    idle(kNewGroups, "share.coordinator.state.topic.num.partitions", at_least(kInt, 1), "50", kHigh,
         kReadOnly),
    internal(idle(kNewGroups, "share.coordinator.state.topic.prune.interval.ms", at_least(kInt, 1), "300000",
                  kLow, kReadOnly)),
    idle(kNewGroups, "share.coordinator.state.topic.replication.factor", at_least(kShort, 1), "1", kHigh,
         kReadOnly),
    idle(kNewGroups, "share.coordinator.state.topic.segment.bytes", at_least(kInt, 1), "104857600", kHigh,
         kReadOnly),
    idle(kThreads, "share.coordinator.threads", at_least(kInt, 1), "1", kMedium, kReadOnly),
    idle(kNewGroups, "share.coordinator.write.timeout.ms", at_least(kInt, 1), "5000", kHigh, kReadOnly),
    idle(kNewGroups, "share.fetch.purgatory.purge.interval.requests", any(kInt), "1000", kMedium, kReadOnly),
};

}  // namespace

std::span<const BrokerKey> new_group_key_table() { return kNewGroupTable; }

}  // namespace pelton::broker
