// Broker keys: consumer groups, and the choice of group protocols.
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

constexpr BrokerKey kConsumerGroupKeys[] = {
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
};

}  // namespace

std::span<const BrokerKey> consumer_group_key_table() { return kConsumerGroupKeys; }

}  // namespace pelton::broker
