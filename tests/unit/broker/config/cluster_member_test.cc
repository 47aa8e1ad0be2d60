#include "broker/core/config/cluster_member.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/core/config/describe.h"
#include "broker/core/config/dynamic_config.h"
#include "broker/core/config/load_config.h"
#include "broker/core/config/topic_replication.h"

namespace pelton::broker::cluster_member_test {
namespace {

constexpr const char* kMember =
    "process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=c1:9093,[::1]:9094\n"
    "controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://localhost:9092\n";

struct Loaded {
  explicit Loaded(std::string text, std::vector<std::string> environment = {}) {
    auto result = load_config({"f", std::move(text), std::move(environment), {}}, notices);
    if (result) config = *result;
    if (!result) errors = fmt::format("{}", fmt::join(result.error(), "\n"));
  }

  BrokerConfig config;
  std::vector<std::string> notices;
  std::string errors;
};

Loaded member(const std::string& lines = "") { return Loaded(kMember + lines); }

TEST(ClusterMember, ReadsABrokerFileWithoutNotices) {
  auto [config, notices, errors] = member("default.replication.factor=3\nreplica.lag.time.max.ms=5000");
  ASSERT_EQ(errors, "");
  EXPECT_EQ(notices, std::vector<std::string>());
  EXPECT_TRUE(config.cluster.enabled && config.log_defaults.replicated);
  ASSERT_EQ(config.cluster.controllers.size(), 2U);
  EXPECT_EQ(config.cluster.controllers[1].host, "::1");
  EXPECT_EQ(config.cluster.controllers[1].port, 9094);
  EXPECT_EQ(config.cluster.default_replication_factor, 3);
  EXPECT_EQ(config.cluster.replica_lag_time_max_ms, 5000);
  EXPECT_EQ(config.listeners[0].advertised_host, "localhost");
}

TEST(ClusterMember, ReadsTheVariablesOfAContainer) {
  auto [config, notices, errors] =
      Loaded("", {"KAFKA_PROCESS_ROLES=broker", "KAFKA_NODE_ID=4", "CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qg",
                  "KAFKA_CONTROLLER_QUORUM_VOTERS=1@c-1:9093,2@c-2:9093", "KAFKA_CONTROLLER_LISTENER_NAMES=controller",
                  "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_SSL,IN:PLAINTEXT,OUT:PLAINTEXT",
                  "KAFKA_LISTENERS=IN://:19092,OUT://0.0.0.0:9092", "KAFKA_ADVERTISED_LISTENERS=IN://b-4:19092",
                  "KAFKA_INTER_BROKER_LISTENER_NAME=IN"});
  ASSERT_EQ(errors, "");
  EXPECT_EQ(config.cluster_id, "MkU3OEVBNTcwNTJENDM2Qg");
  EXPECT_EQ(config.cluster.controllers.at(1).id, 2);
  EXPECT_EQ(config.cluster.controller_listener, "CONTROLLER");
  EXPECT_TRUE(config.cluster.controller_tls && config.cluster.controller_sasl);
  EXPECT_EQ(config.listeners[0].advertised_host, "b-4");
  EXPECT_NE(config.listeners[1].advertised_host, "");
  EXPECT_NE(config.listeners[1].advertised_host, "0.0.0.0");
}

TEST(ClusterMember, RejectsWhatCannotWork) {
  const std::pair<const char*, const char*> cases[] = {
      {"controller.quorum.bootstrap.servers=", "set controller.quorum.bootstrap.servers"},
      {"controller.quorum.bootstrap.servers=c:0", "nonzero port"},
      {"controller.quorum.voters=2@c:9093", "is the id of a controller"},
      {"listeners=PLAINTEXT://:1,CONTROLLER://:2", "only controllers serve"},
      {"listeners=PLAINTEXT://:0", "PLAINTEXT needs a nonzero port"},
      {"listeners=PLAINTEXT://:1,SSL://:2", "CONTROLLER has no entry"},
      {"listener.security.protocol.map=PLAINTEXT:PLAINTEXT", "CONTROLLER has no entry"},
      {"inter.broker.listener.name=other", "OTHER is not among"},
      {"pelton.direct.listeners=PLAINTEXT", "cannot be used in a cluster"},
      {"broker.heartbeat.interval.ms=0", "at least 1"},
      {"replica.selector.class=x.Y", "the only selector"},
      {"remote.log.storage.system.enable=true", "tiered storage"},
  };
  for (auto [line, message] : cases) EXPECT_TRUE(member(line).errors.contains(message)) << line;
  std::string errors = Loaded("process.roles=broker").errors;
  EXPECT_TRUE(errors.contains("set node.id") && errors.contains("set controller.listener.names")) << errors;
}

TEST(ClusterMember, ASingleNodeIgnoresClusterKeys) {
  Loaded single("replica.selector.class=x.Y\nbroker.heartbeat.interval.ms=0\nleader.replication.throttled.rate=-1");
  EXPECT_EQ(single.errors, "");
  EXPECT_EQ(single.notices.size(), 2U);
  EXPECT_TRUE(topic_replication(single.config, {{"min.insync.replicas", "2"}}) == TopicReplication());
}

TEST(ClusterMember, DescribesTheDefaultsThatApply) {
  const std::string_view key[] = {"offsets.topic.replication.factor"};
  Loaded clustered = member();
  Loaded single("");
  EXPECT_EQ(describe_broker(clustered.config, WantedKeys(key)).at(0).value, "3");
  EXPECT_EQ(describe_broker(single.config, WantedKeys(key)).at(0).value, "1");
}

TEST(ClusterMember, DynamicValuesReachTheReplicationSettings) {
  BrokerConfig config =
      with_dynamic(member().config, {{"min.insync.replicas", "2"}, {"leader.replication.throttled.rate", "5"}},
                   {{"leader.replication.throttled.rate", "7"}, {"follower.replication.throttled.rate", "x"}});
  EXPECT_EQ(config.cluster.leader_throttled_rate, 7);
  EXPECT_EQ(config.cluster.follower_throttled_rate, ClusterConfig::kUnthrottled);
  EXPECT_EQ(topic_replication(config, {{"min.insync.replicas", "3"}}).min_insync_replicas, 3);
  TopicReplication topic = topic_replication(config, {{"min.insync.replicas", "0"},
                                                      {"leader.replication.throttled.replicas", "9:2, 1:3,x:2,4:2,7"},
                                                      {"follower.replication.throttled.replicas", "*"}});
  EXPECT_EQ(topic.min_insync_replicas, 2);
  EXPECT_EQ(topic.leader_throttled.sorted, (std::vector<int32_t>{4, 9}));
  EXPECT_TRUE(topic.follower_throttled.contains(12));
}

}  // namespace
}  // namespace pelton::broker::cluster_member_test
