#include "broker/server/startup/override_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "broker/core/config/dynamic_config.h"
#include "broker/core/config/load_config.h"
#include "broker/core/metadata/replay.h"

namespace pelton::broker::override_warnings_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

BrokerConfig from_file(const std::string& text) {
  std::vector<std::string> notices;
  auto config = load_config({.file_name = "f", .file_text = text, .environment = {"X=5"}, .overrides = {}}, notices);
  EXPECT_TRUE(config) << config.error().front();
  return config.value_or(BrokerConfig());
}

std::vector<std::string> warnings_of(const std::string& text, const ConfigTexts& defaults,
                                     const ConfigTexts& own = {}) {
  return dynamic_override_warnings(with_dynamic(from_file(text), defaults, own));
}

TEST(OverrideWarning, NamesBothValuesAndTheCommand) {
  EXPECT_THAT(warnings_of("min.insync.replicas=3", {{"min.insync.replicas", "2"}}),
              ElementsAre("f line 1: min.insync.replicas=3 is overridden by min.insync.replicas=2, which is stored for "
                          "all brokers. Correct the static value, or apply it with 'pelton-cli config set "
                          "--broker-defaults min.insync.replicas=3'"));
  EXPECT_THAT(warnings_of("log.retention.hours=1", {{"log.retention.ms", "7"}}, {{"log.retention.ms", "8"}}),
              ElementsAre("f line 1: log.retention.hours=1 is overridden by log.retention.ms=8, which is stored for "
                          "this broker. Correct the static value, or apply it with 'pelton-cli config set --broker 1 "
                          "--delete-config log.retention.ms'"));
}

TEST(OverrideWarning, IsAbsentIfTheStaticValueApplies) {
  EXPECT_THAT(warnings_of("", {{"log.retention.ms", "7"}}), IsEmpty());
  EXPECT_THAT(warnings_of("min.insync.replicas=2", {{"min.insync.replicas", " +2"}}), IsEmpty());
  EXPECT_THAT(warnings_of("log.retention.hours=1", {{"log.retention.ms", "3600000"}}), IsEmpty());
  EXPECT_THAT(warnings_of("log.retention.minutes=-1", {{"log.retention.ms", "-1"}}), IsEmpty());
  EXPECT_THAT(warnings_of("log.cleanup.policy=delete, compact", {{"log.cleanup.policy", "compact,delete"}}), IsEmpty());
  EXPECT_THAT(warnings_of("log.roll.ms=8", {{"log.roll.ms", "7"}}, {{"log.roll.ms", "8"}}), IsEmpty());
  EXPECT_THAT(warnings_of("max.connections=9", {}, {{"listener.name.plaintext.max.connections", "5"}}), IsEmpty());
}

TEST(OverrideWarning, HidesSecretsAndEscapesText) {
  EXPECT_THAT(warnings_of("ssl.key.password=one", {}, {{"listener.name.x.ssl.key.password", "two"}}),
              ElementsAre(HasSubstr("password=[hidden] is overridden by listener.name.x.ssl.key.password=[hidden],")));
  EXPECT_THAT(warnings_of("log.roll.ms=${env:X}\nconfig.providers=env\n"
                          "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
                          {{"log.roll.ms", "7"}}),
              ElementsAre(HasSubstr("log.roll.ms=[hidden] is overridden by log.roll.ms=7,")));
  EXPECT_THAT(warnings_of("ssl.keystore.location=a", {}, {{"listener.name.x.ssl.keystore.location", "b\1c"}}),
              ElementsAre(HasSubstr("location=b\\x01c,")));
}

TEST(OverrideWarning, CoversExistingInternalTopics) {
  const std::string member =
      "process.roles=broker\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"
      "controller.quorum.voters=9@127.0.0.1:9093\n";
  TopicInfo topic;
  topic.name = "__transaction_state";
  topic.partitions.emplace_back().replicas = {1, 2};
  topic.config = {{"min.insync.replicas", "1"}};
  EXPECT_THAT(internal_topic_warnings(from_file(member), topic), IsEmpty());
  const BrokerConfig config = from_file(member +
                                        "transaction.state.log.num.partitions=2\ntransaction.state.log.min.isr=2\n"
                                        "transaction.state.log.replication.factor=3");
  EXPECT_THAT(internal_topic_warnings(config, topic),
              ElementsAre(HasSubstr("num.partitions=2 is overridden by the value 1 of the existing topic"),
                          HasSubstr("partition reassign __transaction_state --execute --replication-factor 3'"),
                          HasSubstr("config set --topic __transaction_state min.insync.replicas=2'")));
}

}  // namespace
}  // namespace pelton::broker::override_warnings_test
