// Broker keys: streams groups.
#include <array>

#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void rack_aware_tags(BrokerConfig& config, const ConfigValue& value) {
  config.streams_groups.rack_aware_tags = value.list;
}

constexpr auto kStreamsGroupKeys = std::to_array<BrokerKey>({
    internal(acts("group.streams.acceptable.recovery.lag", at_least(kLong, 0), "10000", kMedium, kReadOnly,
                  "Lag up to which a warm-up task counts as caught up. It is passed on to clients.",
                  part<&B::streams_groups, &StreamsGroupConfig::acceptable_recovery_lag>)),
    acts("group.streams.assignment.interval.ms", at_least(kInt, 0), "1000", kMedium, kClusterWide,
         "Minimum time between two assignments of a streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::assignment_interval_ms>),
    internal(acts("group.streams.assignor.offload.enable", any(kBoolean), "true", kMedium, kClusterWide,
                  "Whether large assignments are computed on the worker pool.",
                  part<&B::streams_groups, &StreamsGroupConfig::offload_assignor>)),
    idle(kPlugins, "group.streams.assignors", not_empty(kList), "sticky", kMedium, kReadOnly),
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
         "Maximum number of members in a streams group.", part<&B::streams_groups, &StreamsGroupConfig::max_size>),
    acts("group.streams.max.standby.replicas", at_least(kInt, 0), "2", kMedium, kReadOnly,
         "Maximum streams.num.standby.replicas of a group."),
    internal(idle(kWarmupTasks, "group.streams.max.warmup.replicas", at_least(kInt, 0), "20", kMedium, kReadOnly)),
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
    internal(idle(kWarmupTasks, "group.streams.num.warmup.replicas", at_least(kInt, 0), "2", kMedium, kReadOnly)),
    acts("group.streams.rack.aware.assignment.tags", any(kList), "", kLow, kReadOnly,
         "Client tags that every member of a streams group should have.", rack_aware_tags),
    acts("group.streams.session.timeout.ms", at_least(kInt, 1), "45000", kMedium, kReadOnly,
         "Time without a heartbeat after which a member is removed from its streams group.",
         part<&B::streams_groups, &StreamsGroupConfig::session_timeout_ms>),
    internal(acts("group.streams.task.offset.interval.ms", at_least(kInt, 1), "60000", kMedium, kReadOnly,
                  "Interval at which members of streams groups report the offsets of their tasks.",
                  part<&B::streams_groups, &StreamsGroupConfig::task_offset_interval_ms>)),
    idle(kPlugins, "group.streams.topology.description.plugin.class", any(kClass), kNull, kMedium, kReadOnly),
});

}  // namespace

std::span<const BrokerKey> streams_group_key_table() { return kStreamsGroupKeys; }

}  // namespace pelton::broker
