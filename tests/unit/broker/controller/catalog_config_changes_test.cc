#include "broker/control/controller/config_changes.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "proto/messages/metadata_records.h"

namespace pelton::broker::catalog_config_changes_test {
namespace {

using proto::ErrorCode;
using enum AlterOperation;
using enum ConfigResourceType;

constexpr int32_t kNode = 7;

BrokerConfig node_config() {
  BrokerConfig config;
  config.node_id = kNode;
  return config;
}

class ConfigChangesTest : public ::testing::Test {
 protected:
  ConfigChangesTest() {
    MetadataRecords records;
    Uuid id;
    id.bytes[0] = 1;
    records.add(proto::TopicRecord{.name = "t", .topic_id = id});
    apply(records);
  }

  void apply(const MetadataRecords& records) {
    for (size_t i = 0; i < records.count(); ++i) {
      auto done = state.apply(records.value(i), 0);
      ASSERT_TRUE(done.has_value()) << done.error();
    }
  }

  // Plans and, when it went well, applies. `count`: how many records.
  ErrorCode alter(ConfigResourceType type, std::string_view name, std::vector<ConfigAlteration> alterations,
                  bool replaces = false) {
    ConfigChange change{.type = static_cast<int8_t>(type), .name = name, .replaces = replaces,
                        .alterations = std::move(alterations)};
    MetadataRecords records;
    planned = {};
    ConfigFault fault = check_alterations(change);
    if (fault.error == ErrorCode::kNone) fault = plan_config_change(state, change, planned, records);
    EXPECT_EQ(fault.error == ErrorCode::kNone, fault.why.empty());
    EXPECT_TRUE(fault.error == ErrorCode::kNone || records.empty());
    count = records.count();
    why = fault.why;
    apply(records);
    return fault.error;
  }
  static ConfigAlteration op(AlterOperation operation, std::string_view name,
                             std::optional<std::string_view> value = std::nullopt) {
    return {.name = name, .operation = static_cast<int8_t>(operation), .value = value};
  }
  ConfigTexts own(ConfigResourceType type, const std::string& name) { return state.config(type, name); }

  CatalogReplay state{2, node_config()};
  PlannedConfigs planned;
  size_t count = 0;
  std::string why;
};

TEST_F(ConfigChangesTest, ABrokersKeysAreBounded) {
  std::vector<std::string> names;
  for (int i = 0; i < 2'001; ++i) names.push_back("my.own.setting." + std::to_string(i));
  std::vector<ConfigAlteration> most;
  for (int i = 0; i < 2'000; ++i) most.push_back(op(kSet, names[static_cast<size_t>(i)], "1"));
  EXPECT_EQ(alter(kBroker, "7", most), ErrorCode::kNone) << why;
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, names.back(), "1")}), ErrorCode::kPolicyViolation);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, names.front(), "2"), op(kDelete, names[1])}), ErrorCode::kNone);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, names.back(), "1")}), ErrorCode::kNone);
}

TEST_F(ConfigChangesTest, TheBytesOfAResourceAreBounded) {
  const std::string most(32'767, 'x');
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "my.own.setting", most + "x")}), ErrorCode::kInvalidConfig);
  EXPECT_NE(why.find("my.own.setting: a value may have at most 32767 bytes, not 32768"), std::string::npos) << why;
  std::vector<std::string> names;
  for (int i = 0; i < 40; ++i) names.push_back("my.own.setting." + std::to_string(i));
  std::vector<ConfigAlteration> most_keys;
  for (size_t i = 0; i < 31; ++i) most_keys.push_back(op(kSet, names[i], most));
  EXPECT_EQ(alter(kBroker, "7", most_keys), ErrorCode::kNone) << why;
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, names[31], most)}), ErrorCode::kInvalidConfig);
  EXPECT_NE(why.find("may total at most 1048576 bytes"), std::string::npos) << why;
  EXPECT_EQ(alter(kBroker, "7", {op(kDelete, names[0]), op(kSet, names[31], most)}), ErrorCode::kNone) << why;

  // A value that grows by appending; and of other resources.
  constexpr std::string_view kList = "leader.replication.throttled.replicas";
  std::string replicas = "0:1";
  for (int i = 1; replicas.size() < 32'700; ++i) replicas += "," + std::to_string(i) + ":1";
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, kList, replicas)}), ErrorCode::kNone) << why;
  EXPECT_EQ(alter(kTopic, "t", {op(kAppend, kList, "700000:1,700001:1,700002:1,700003:1,700004:1,700005:1,700006:1")}),
            ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kGroup, "g", {op(kSet, "consumer.session.timeout.ms", most + "x")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kClientMetrics, "c", {op(kSet, "metrics", most + "x")}), ErrorCode::kInvalidConfig);
}

TEST_F(ConfigChangesTest, ListsKeepTheirOrderAndWhatIsThereTwice) {
  constexpr std::string_view kKey = "leader.replication.throttled.replicas";
  auto after = [&](AlterOperation operation, std::string_view elements) {
    EXPECT_EQ(alter(kTopic, "t", {op(operation, kKey, elements)}), ErrorCode::kNone) << why;
    return own(kTopic, "t").at(std::string(kKey));
  };
  EXPECT_EQ(after(kSet, "3:1,1:1,3:1,2:1"), "3:1,1:1,3:1,2:1");
  EXPECT_EQ(after(kAppend, "9:1,1:1,9:1, 4:1"), "3:1,1:1,3:1,2:1,9:1,4:1");
  EXPECT_EQ(after(kSubtract, "3:1,7:1"), "1:1,3:1,2:1,9:1,4:1");
  EXPECT_EQ(after(kAppend, "3:1"), "1:1,3:1,2:1,9:1,4:1");
  EXPECT_EQ(after(kSet, "5:1,5:1,5:1"), "5:1,5:1,5:1");
  EXPECT_EQ(after(kSubtract, "5:1,5:1"), "5:1");
}

TEST_F(ConfigChangesTest, SetsAndDeletes) {
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "5"), op(kSet, "segment.bytes", "2000000")}),
            ErrorCode::kNone);
  EXPECT_EQ(own(kTopic, "t"), (ConfigTexts{{"retention.ms", "5"}, {"segment.bytes", "2000000"}}));
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 5);
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "5")}), ErrorCode::kNone);
  EXPECT_EQ(count, 0u);  // nothing to say
  EXPECT_EQ(alter(kTopic, "t", {op(kDelete, "retention.ms"), op(kDelete, "no.such.key", "x")}),
            ErrorCode::kNone);
  EXPECT_EQ(count, 1u);
  EXPECT_EQ(own(kTopic, "t"), (ConfigTexts{{"segment.bytes", "2000000"}}));
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 604'800'000);
}

TEST_F(ConfigChangesTest, AppendsToAndSubtractsFromLists) {
  EXPECT_EQ(alter(kTopic, "t", {op(kAppend, "cleanup.policy", "compact,delete")}), ErrorCode::kNone);
  EXPECT_EQ(own(kTopic, "t").at("cleanup.policy"), "delete,compact");
  EXPECT_EQ(alter(kTopic, "t", {op(kSubtract, "cleanup.policy", "delete")}), ErrorCode::kNone);
  EXPECT_EQ(own(kTopic, "t").at("cleanup.policy"), "compact");
  EXPECT_EQ(alter(kTopic, "t", {op(kSubtract, "cleanup.policy", "delete,compact")}), ErrorCode::kNone);
  EXPECT_EQ(own(kTopic, "t").at("cleanup.policy"), "");
  EXPECT_EQ(alter(kTopic, "t", {op(kAppend, "retention.ms", "5")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kTopic, "t", {op(kAppend, "no.such", "5")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kTopic, "t", {op(kAppend, "cleanup.policy", "shred")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kBroker, "", {op(kAppend, "log.cleanup.policy", "compact")}), ErrorCode::kNone);
  EXPECT_EQ(own(kBroker, "").at("log.cleanup.policy"), "delete,compact");
}

TEST_F(ConfigChangesTest, RefusesOneResourceAsAWhole) {
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "5"), op(kSet, "segment.bytes", "x")}),
            ErrorCode::kInvalidConfig);
  EXPECT_TRUE(own(kTopic, "t").empty());
  EXPECT_EQ(alter(kTopic, "", {}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kTopic, "a b", {}), ErrorCode::kInvalidTopicException);
  EXPECT_EQ(alter(kTopic, "none", {}), ErrorCode::kUnknownTopicOrPartition);
  EXPECT_EQ(alter(kTopic, "none", {op(kSet, "segment.bytes", "x")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms")}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "1"), op(kDelete, "retention.ms")}),
            ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kTopic, "t", {op(static_cast<AlterOperation>(9), "retention.ms", "1")}),
            ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kBrokerLogger, "7", {}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(static_cast<ConfigResourceType>(99), "7", {}), ErrorCode::kInvalidRequest);
}

TEST_F(ConfigChangesTest, ReplacesTheWhole) {
  alter(kTopic, "t", {op(kSet, "retention.ms", "5"), op(kSet, "segment.bytes", "2000000")});
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "6")}, true), ErrorCode::kNone);
  EXPECT_EQ(own(kTopic, "t"), (ConfigTexts{{"retention.ms", "6"}}));
  EXPECT_EQ(count, 2u);
  EXPECT_EQ(alter(kTopic, "t", {}, true), ErrorCode::kNone);
  EXPECT_TRUE(own(kTopic, "t").empty());
}

TEST_F(ConfigChangesTest, BrokersAndTheirTopics) {
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 604'800'000);
  EXPECT_EQ(alter(kBroker, "", {op(kSet, "log.retention.ms", "9")}), ErrorCode::kNone);
  auto before = state.snapshot();
  EXPECT_EQ(before->find("t")->log_config.retention_ms, 9);
  EXPECT_EQ(before->broker_config()->log_defaults.retention_ms, 9);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "log.retention.ms", "8")}), ErrorCode::kNone);
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 8);
  EXPECT_EQ(before->find("t")->log_config.retention_ms, 9);  // snapshots do not change
  EXPECT_EQ(alter(kTopic, "t", {op(kSet, "retention.ms", "7")}), ErrorCode::kNone);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "log.retention.ms", "6"), op(kSet, "log.roll.ms", "3")}),
            ErrorCode::kNone);
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 7);
  EXPECT_EQ(state.snapshot()->find("t")->log_config.segment_ms, 3);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "log.retention.ms", "6")}), ErrorCode::kNone);
  EXPECT_EQ(count, 1u);  // recorded though it is the same
  EXPECT_EQ(alter(kBroker, "7", {}, true), ErrorCode::kNone);
  alter(kTopic, "t", {}, true);
  EXPECT_EQ(state.snapshot()->find("t")->log_config.retention_ms, 9);

  EXPECT_EQ(alter(kBroker, "8", {op(kSet, "log.retention.ms", "6")}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kBroker, "x", {}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "num.partitions", "6")}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "log.retention.ms", "x")}), ErrorCode::kInvalidRequest);
}

TEST_F(ConfigChangesTest, AnUnsoundPersistedValueIsNoObstacle) {
  MetadataRecords records;
  records.add(proto::ConfigRecord{.resource_type = 4, .resource_name = "7", .name = "num.partitions",
                                  .value = "3"});
  apply(records);
  EXPECT_EQ(state.broker_config()->num_partitions, 1);
  EXPECT_EQ(alter(kBroker, "7", {op(kSet, "log.retention.ms", "6")}), ErrorCode::kNone);
  EXPECT_EQ(state.broker_config()->log_defaults.retention_ms, 6);
  EXPECT_EQ(alter(kBroker, "7", {op(kDelete, "num.partitions")}), ErrorCode::kNone);
}

TEST_F(ConfigChangesTest, GroupsAndSubscriptions) {
  EXPECT_EQ(alter(kGroup, "g", {op(kSet, "consumer.session.timeout.ms", "50000")}), ErrorCode::kNone);
  EXPECT_EQ(alter(kGroup, "g", {op(kSet, "consumer.session.timeout.ms", "1")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kGroup, "", {}), ErrorCode::kInvalidRequest);
  // Lists of these two can only be set, as in Apache Kafka.
  EXPECT_EQ(alter(kGroup, "g", {op(kAppend, "streams.rack.aware.assignment.tags", "a")}),
            ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kClientMetrics, "m", {op(kSet, "metrics", "a,b")}), ErrorCode::kNone);
  EXPECT_EQ(alter(kClientMetrics, "m", {op(kAppend, "metrics", "c")}), ErrorCode::kInvalidConfig);
  EXPECT_EQ(alter(kClientMetrics, "m", {op(kSet, "no.such", "c")}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(alter(kClientMetrics, "", {}), ErrorCode::kInvalidRequest);
  auto shown = state.snapshot();
  EXPECT_EQ(shown->configs().size(), 2u);
  const ConfigTexts* texts = shown->find_config(kClientMetrics, "m");
  ASSERT_NE(texts, nullptr);
  EXPECT_EQ(state.snapshot()->find_config(kClientMetrics, "m"), texts);  // shared while nothing changes
  EXPECT_EQ(alter(kClientMetrics, "m", {op(kDelete, "metrics")}), ErrorCode::kNone);
  EXPECT_EQ(state.snapshot()->find_config(kClientMetrics, "m"), nullptr);
  EXPECT_EQ(texts->at("metrics"), "a,b");
}

TEST_F(ConfigChangesTest, TotalsFollowWhatIsSet) {
  auto totals = [&] { return std::pair(state.config_totals().resources, state.config_totals().bytes); };
  EXPECT_EQ(totals(), std::pair(size_t{0}, size_t{0}));
  alter(kGroup, "g", {op(kSet, "consumer.session.timeout.ms", "45000")});
  size_t group_bytes = 1 + std::string_view("consumer.session.timeout.ms").size() + 5;
  EXPECT_EQ(totals(), std::pair(size_t{1}, group_bytes));
  alter(kTopic, "t", {op(kSet, "retention.ms", "1000")});
  EXPECT_EQ(totals(), std::pair(size_t{2}, group_bytes + 1 + 12 + 4));
  alter(kTopic, "t", {op(kSet, "retention.ms", "10")});
  EXPECT_EQ(totals(), std::pair(size_t{2}, group_bytes + 1 + 12 + 2));
  alter(kGroup, "g", {op(kDelete, "consumer.session.timeout.ms")});
  EXPECT_EQ(totals(), std::pair(size_t{1}, size_t{1 + 12 + 2}));
  MetadataRecords removal;
  removal.add(proto::RemoveTopicRecord{.topic_id = state.find("t")->id});
  apply(removal);
  EXPECT_EQ(totals(), std::pair(size_t{0}, size_t{0}));
}

TEST_F(ConfigChangesTest, ResourcesThatRequestsMakeAreBounded) {
  MetadataRecords many;
  for (size_t i = 0; i + 1 < kMaxNamedResources; ++i) {
    many.add(proto::ConfigRecord{.resource_type = static_cast<int8_t>(kGroup),
                                 .resource_name = fmt::format("group-{}", i),
                                 .name = "consumer.session.timeout.ms",
                                 .value = "45000"});
  }
  apply(many);
  auto set = [&](ConfigResourceType type, std::string_view name, std::string_view key, std::string_view value) {
    return alter(type, name, {op(kSet, key, value)});
  };
  EXPECT_EQ(set(kGroup, "last", "consumer.session.timeout.ms", "45000"), ErrorCode::kNone);
  EXPECT_EQ(set(kGroup, "more", "consumer.session.timeout.ms", "45000"), ErrorCode::kPolicyViolation);
  EXPECT_EQ(why, "at most 10000 groups may have a configuration");
  EXPECT_EQ(set(kGroup, "last", "consumer.session.timeout.ms", "46000"), ErrorCode::kNone) << "one that is there";
  EXPECT_EQ(set(kClientMetrics, "s", "interval.ms", "1000"), ErrorCode::kNone) << "the other kind";
  EXPECT_EQ(set(kTopic, "t", "retention.ms", "1000"), ErrorCode::kNone);
  EXPECT_EQ(alter(kGroup, "none", {}), ErrorCode::kNone) << "sets nothing";
  EXPECT_EQ(alter(kGroup, "last", {op(kDelete, "consumer.session.timeout.ms")}), ErrorCode::kNone);
  EXPECT_EQ(set(kGroup, "more", "consumer.session.timeout.ms", "45000"), ErrorCode::kNone);
}

TEST_F(ConfigChangesTest, ChangesOfOneRequestCountTogether) {
  PlannedConfigs together;
  together.new_resources[kGroup] = kMaxNamedResources - 1;
  auto plan = [&](std::string_view name) {
    ConfigChange change{.type = static_cast<int8_t>(kGroup), .name = name, .replaces = false,
                        .alterations = {op(kSet, "consumer.session.timeout.ms", "45000")}};
    MetadataRecords records;
    return plan_config_change(state, change, together, records).error;
  };
  EXPECT_EQ(plan("a"), ErrorCode::kNone);
  EXPECT_EQ(plan("b"), ErrorCode::kPolicyViolation);
  together = {.new_resources = {}, .bytes = kMaxConfigBytesInAll - 40};
  EXPECT_EQ(plan("c"), ErrorCode::kNone);
  EXPECT_EQ(plan("d"), ErrorCode::kPolicyViolation);
}

}  // namespace
}  // namespace pelton::broker::catalog_config_changes_test
