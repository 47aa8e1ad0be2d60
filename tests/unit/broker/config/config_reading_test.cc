#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/config/dynamic_config.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/load_config.h"
#include "broker/core/config/stored_values.h"
#include "broker/core/config/topic_keys.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::config_reading_test {
namespace {

using Lines = std::vector<std::string>;

struct Outcome {
  BrokerConfig config;
  std::string errors;
  std::string notices;
};

Outcome load(std::string text, Lines environment = {}, Lines overrides = {}) {
  Lines notices;
  auto config = load_config({.file_name = "f",
                             .file_text = std::move(text),
                             .environment = std::move(environment),
                             .overrides = std::move(overrides)},
                            notices);
  Outcome outcome{.config = {}, .errors = {}, .notices = fmt::format("{}", fmt::join(notices, "\n"))};
  if (config) {
    outcome.config = *config;
  } else {
    outcome.errors = fmt::format("{}", fmt::join(config.error(), "\n"));
  }
  return outcome;
}

testing::AssertionResult has(const std::string& text, std::string_view part) {
  return testing::AssertionResult(text.contains(part)) << '"' << part << "\" in \"" << text << '"';
}

template <class Unit>
std::string encode(std::basic_string_view<Unit> text, bool big_endian) {
  std::string bytes;
  for (Unit unit : text) {
    for (size_t i = 0; i < sizeof unit; ++i) {
      bytes.push_back(static_cast<char>(unit >> (8 * (big_endian ? sizeof unit - 1 - i : i))));
    }
  }
  return bytes;
}

void format_directory(const std::string& path, int node_id = 1) {
  std::filesystem::create_directories(path + "/__cluster_metadata-0");
  std::ofstream(path + "/meta.properties") << "version=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\nnode.id=" << node_id;
}

TEST(ConfigEncoding, WideFilesMeanTheSameAsUtf8) {
  constexpr std::u16string_view kUtf16 = u"\uFEFFlog.retention.hours=-1\r\nbroker.rack=é\U0001F600\r\n";
  constexpr std::u32string_view kUtf32 = U"\uFEFFlog.retention.hours=-1\rbroker.rack=é\U0001F600";
  for (bool big_endian : {false, true}) {
    for (const std::string& bytes : {encode(kUtf16, big_endian), encode(kUtf16.substr(1), big_endian),
                                     encode(kUtf32, big_endian), encode(kUtf32.substr(1), big_endian)}) {
      Outcome outcome = load(bytes);
      EXPECT_EQ(outcome.errors + outcome.notices, "");
      EXPECT_EQ(outcome.config.log_defaults.retention_ms, -1);
      EXPECT_EQ(outcome.config.rack, "é\U0001F600");
    }
  }
}

TEST(ConfigEncoding, EachLineIsUtf8OrLatin1) {
  for (const char* text : {"broker.rack=\xE9", "broker.rack=\\u00e9", "broker.rack=é", "# \xE9\nbroker.rack=é",
                           "num.partitions=1\n\xEF\xBB\xBF"
                           "broker.rack=é",
                           "\xC2\xA0"
                           "broker.rack=é"}) {
    EXPECT_EQ(load(text).config.rack, "é") << text;
  }
}

TEST(ConfigEncoding, DamagedAndMixedFilesAreRejected) {
  std::string wide = encode(std::u16string_view(u"\uFEFFnode.id=7\n"), false);
  for (const std::string& bytes : {wide + "x", wide + "log.dirs=/a\n", "node.id=7\n" + wide,
                                   std::string("PK\3\4\0\0", 6), wide + std::string("\0\xD8", 2)}) {
    EXPECT_TRUE(has(load(bytes).errors, "f: the file is binary, damaged or in mixed encodings"));
  }
}

TEST(ConfigEncoding, OtherFormatsAreRejected) {
  EXPECT_TRUE(has(load("{\n \"log.dirs\": \"/a\"\n}").errors, "is JSON"));
  EXPECT_TRUE(has(load("<?xml version=\"1.0\"?>").errors, "is XML"));
  EXPECT_TRUE(has(load("node.id: 2\nlog:\n  retention:\n    hours: -1\n").errors, "is nested YAML"));
  EXPECT_EQ(load("broker.rack:\n  node.id: 2\n").config.node_id, 2);
}

TEST(ConfigEncoding, AFileThatSetsNothingGetsAWarning) {
  for (const char* text : {"", "# node.id=1\n", "spring.application.name=shop\n"}) {
    Outcome outcome = load(text, {"KAFKA_NODE_ID=3"});
    EXPECT_EQ(outcome.errors, "");
    EXPECT_TRUE(has(outcome.notices, "f: the file sets nothing"));
  }
}

TEST(ConfigSpelling, OtherSpellingsOfAKeyApplyWithAWarning) {
  for (const char* name : {"LOG.RETENTION.HOURS", "Log.Retention.Hours", "LOG_RETENTION_HOURS", "log-retention-hours",
                           "KAFKA_LOG_RETENTION_HOURS", "KAFKA_CFG_LOG_RETENTION_HOURS"}) {
    std::string line = std::string(name) + "=-1";
    for (const Outcome& outcome : {load(line), load("export " + line), load("node.id=1", {}, {line})}) {
      EXPECT_EQ(outcome.config.log_defaults.retention_ms, -1) << name;
      EXPECT_TRUE(has(outcome.notices, std::string(name) + " is read as log.retention.hours"));
    }
  }
  EXPECT_EQ(load("num.partitions=2\nNUM.PARTITIONS=3").config.num_partitions, 2);
  EXPECT_TRUE(has(load("LOG.RETENTION.HOUR=-1").errors, "did you mean log.retention.hours?"));
}

TEST(ConfigSpelling, ListenerPrefixesMatchAListenerOrWarn) {
  Outcome upper = load("listener.name.PLAINTEXT.max.connections=5");
  EXPECT_EQ(upper.config.connection_limits.of_listeners.at("PLAINTEXT").max_connections, 5);
  EXPECT_TRUE(has(load("listener.name.extrnal.ssl.client.auth=required").notices, "has no effect until listeners"));
}

TEST(ConfigEnvironment, TheCfgPrefixIsWeakerThanThePlainOne) {
  EXPECT_EQ(load("num.partitions=2", {"KAFKA_CFG_NUM_PARTITIONS=3"}).config.num_partitions, 3);
  EXPECT_EQ(load("", {"KAFKA_NUM_PARTITIONS=4", "KAFKA_CFG_NUM_PARTITIONS=3"}).config.num_partitions, 4);
  EXPECT_EQ(load("", {"KAFKA_CFG_NUM_PARTITIONS=3", "KAFKA_NUM_PARTITIONS=4"}).config.num_partitions, 4);
  EXPECT_TRUE(has(load("", {"KAFKA_CFG_AUTHORIZER_CLASS_NAME=x"}).errors, "KAFKA_CFG_AUTHORIZER_CLASS_NAME: "));
}

TEST(ConfigEnvironment, VariablesOfOtherProgramsDoNotPreventStartup) {
  Outcome near = load("node.id=1", {"KAFKA_BROKER_IP=127.0.0.1", "KAFKA_FETCH_MIN_BYTES=1"});
  EXPECT_EQ(near.errors, "");
  EXPECT_TRUE(has(near.notices, "KAFKA_BROKER_IP: unknown key broker.ip is ignored as another program's"));
  Outcome links = load("node.id=1", {"KAFKA_UI_PORT=tcp://10.0.0.1:80", "KAFKA_UI_PORT_80_TCP_ADDR=10.0.0.1",
                                     "KAFKA_0_SERVICE_HOST=10.0.0.1", "KAFKA_0_SERVICE_PORT_CLIENT=9092"});
  EXPECT_EQ(links.errors + links.notices, "");
  EXPECT_TRUE(has(load("", {"KAFKA_LOG_RETENTION_HOUR=-1"}).errors, "did you mean log.retention.hours?"));
}

TEST(ConfigEnvironment, MisspelledDirectoriesAndListenersPreventStartup) {
  for (const char* variable : {"KAFKA_LOGS_DIRS=/data", "KAFKA_LOGS_DIR=/data", "KAFKA_METADATA_LOG_DIRS=/data",
                               "KAFKA_LISTENER=SSL://:9093"}) {
    EXPECT_TRUE(has(load("node.id=1", {variable}).errors, "did you mean")) << variable;
  }
  for (const char* variable : {"KAFKA_BROKERS=a:9092", "KAFKA_LOG_LEVEL=info", "KAFKA_LOG_FILE=/l", "KAFKA_DIR=/k",
                               "KAFKA_LISTENER_PORT=9092", "KAFKA_DATA_DIR=/d"}) {
    EXPECT_EQ(load("node.id=1", {variable}).errors, "") << variable;
  }
}

TEST(ConfigPlaceholders, ANewDirectoryIsNotNamedAfterOne) {
  for (const auto& [path, found] : std::vector<std::pair<std::string, std::string>>{{"${DATA}/k", "${DATA}"},
                                                                                    {"/a,/$DATA/k", "$DATA"},
                                                                                    {"{{ d }}/k", "{{ d }}"},
                                                                                    {"%DATA%/k", "%DATA%"},
                                                                                    {"~/k", "~"},
                                                                                    {"\"/k\"", "\""},
                                                                                    {"/k # disk", "# disk"}}) {
    for (const char* key : {"log.dirs", "log.dir", "metadata.log.dir"}) {
      EXPECT_TRUE(has(load(fmt::format("{}={}", key, path)).errors, ": " + found + " would be used literally"));
    }
  }
  EXPECT_TRUE(has(load("", {"CLUSTER_ID=${ID}"}).errors, "${ID} would be used literally"));
  EXPECT_TRUE(has(load("broker.rack=${RACK}").notices, "${RACK} is used literally"));
  EXPECT_EQ(load("log.dirs=/a#1/50%/b~/user@host/it's/c$").errors, "");
}

TEST(ConfigPlaceholders, ADirectoryWithDataStillOpens) {
  pelton::test::TempDir folder;
  format_directory(folder.path() + "/${DATA}");
  Outcome outcome = load("log.dirs=" + folder.path() + "/${DATA}");
  EXPECT_EQ(outcome.errors, "");
  EXPECT_TRUE(has(outcome.notices, "${DATA} is used literally"));
}

TEST(ConfigStoredData, AnotherEncodingOfTheNameIsNotHidden) {
  for (const auto& [written, stored] :
       {std::pair("/\xE9", "/\xE9"), std::pair("/é", "/Ã©"), std::pair("/\\u00e9", "/\xE9")}) {
    pelton::test::TempDir folder;
    const std::string& root = folder.path();
    format_directory(root + stored);
    EXPECT_TRUE(has(load("log.dirs=" + root + written).errors,
                    fmt::format("{0}/é holds no data, but {0}{1} does", root, stored)));
    format_directory(root + "/é");
    Outcome both = load("log.dirs=" + root + written);
    EXPECT_EQ(both.errors, "");
    EXPECT_TRUE(has(both.notices, root + stored + " also holds data"));
  }
}

TEST(ConfigStoredData, SettingsThatWereIgnoredMustMatchTheData) {
  pelton::test::TempDir folder;
  std::string old = folder.path() + "/old";
  std::string text = "log.dirs=" + old;
  format_directory(old);
  EXPECT_TRUE(has(load(text, {"KAFKA_CFG_LOG_DIRS=" + folder.path() + "/new"}).errors, old + " does"));
  EXPECT_EQ(load(text, {fmt::format("KAFKA_CFG_LOG_DIRS={}/,{}/added", old, folder.path())}).errors, "");
  EXPECT_TRUE(has(load(text, {"KAFKA_CFG_METADATA_LOG_DIR=/m"}).errors, "set metadata.log.dir=" + old));
  EXPECT_TRUE(has(load(text + "\nNODE.ID=7").errors, "set node.id=1"));
  EXPECT_TRUE(has(load(text + "\nBROKER.ID=7").errors, "set broker.id=1"));
  EXPECT_EQ(load(text + "\nNODE.ID=7", {}, {"node.id=1"}).errors, "");
  EXPECT_TRUE(has(load(text + "\nPELTON.CLUSTER.ID=x").errors, "set pelton.cluster.id=MkU3OEVBNTcwNTJENDM2Qg"));
  EXPECT_TRUE(has(load("{}", {"KAFKA_LOG_DIRS=" + old}).errors, "log.dirs=" + old + " and node.id=1"));
}

constexpr const char* kCombined =
    "process.roles=broker,controller\nnode.id=2\ncontroller.listener.names=CONTROLLER\n"
    "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n";

TEST(ConfigSingleNode, MembersOfALargerClusterAreRejected) {
  for (std::string line : {"process.roles=broker", "process.roles=controller", "controller.quorum.voters=1@a:9093",
                           "controller.quorum.voters=2@a:9093,3@b:9093", "remote.log.storage.system.enable=TRUE",
                           "controller.quorum.bootstrap.servers=a:9093,b:9093",
                           "controller.quorum.bootstrap.servers=localhost:9093,localhost:9094"}) {
    EXPECT_TRUE(has(load(kCombined + line).errors, line + ": "));
  }
  EXPECT_TRUE(has(load(kCombined, {"KAFKA_ADVERTISED_LISTENERS=CONTROLLER://kafka-2.svc:9093"},
                       {"controller.quorum.bootstrap.servers=kafka-1.svc:9093"})
                      .errors,
                  "a controller on another node"));
  EXPECT_TRUE(has(load("zookeeper.connect=a:2181,b:2181").errors, "zookeeper.connect=a:2181,b:2181: "));
}

TEST(ConfigSingleNode, ASingleZooKeeperHostGetsAWarning) {
  Outcome outcome = load("broker.id=0\nzookeeper.connect=localhost:2181");
  EXPECT_EQ(outcome.errors, "");
  EXPECT_TRUE(has(outcome.notices, "does not use ZooKeeper"));
}

TEST(ConfigSingleNode, ConfigurationsOfOneNodeAreAccepted) {
  for (const char* lines :
       {"controller.quorum.voters=2@kafka:29093", "controller.quorum.bootstrap.servers=kafka:9093",
        "controller.quorum.bootstrap.servers=localhost:9093,127.0.0.1:9093", "zookeeper.connect=zk:2181",
        "controller.quorum.bootstrap.servers=kafka:9093\nadvertised.listeners=CONTROLLER://kafka-0.kafka.ns:9093",
        "controller.quorum.bootstrap.servers=10.0.0.1:9093\nadvertised.listeners=CONTROLLER://kafka:9093",
        "remote.log.storage.system.enable=false", "process.roles=controller, broker"}) {
    EXPECT_EQ(load(std::string(kCombined) + lines).errors, "") << lines;
  }
}

TEST(ConfigKeys, AnIgnoredGuardNamesItsConsequence) {
  EXPECT_TRUE(has(load("create.topic.policy.class.name=x.Policy").notices, "the policy is not enforced"));
  EXPECT_TRUE(has(load("listener.name.plaintext.principal.builder.class=x.Y").notices, "principals come from"));
  EXPECT_FALSE(has(load("ssl.trustmanager.algorithm=PKIX").notices, "client certificates"));
}

TEST(ConfigKeys, DependentKeysFollowApacheKafka) {
  EXPECT_FALSE(load("log.cleaner.threads=0\nlog.cleaner.enable=true").config.log_cleaner_enable);
  EXPECT_TRUE(load("log.cleaner.threads=2").config.log_cleaner_enable);
  EXPECT_FALSE(check_dynamic(load("").config, {{"log.cleaner.threads", "0"}}, false).has_value());
  EXPECT_EQ(load("security.inter.broker.protocol=SSL").config.inter_broker_listener, "SSL");
  EXPECT_EQ(load("security.inter.broker.protocol=SSL\ninter.broker.listener.name=in").config.inter_broker_listener,
            "IN");
  EXPECT_EQ(load("log.retention.ms=5\nlog.retention.hours=0").config.log_defaults.retention_ms, 5);
}

TEST(ClusterIdVariable, AppliesOnlyToNewDirectories) {
  pelton::test::TempDir temp;
  const std::string file = "log.dirs=" + temp.path() + "/a," + temp.path() + "/b";
  EXPECT_EQ(load(file, {"KAFKA_CLUSTER_ID=new", "CLUSTER_ID="}).config.cluster_id, "new");
  EXPECT_EQ(load(file, {"KAFKA_CLUSTER_ID=", "KAFKA_KRAFT_CLUSTER_ID=new"}).config.cluster_id, "new");
  EXPECT_EQ(load(file, {"KAFKA_CLUSTER_ID=new", "CLUSTER_ID=other"}).config.cluster_id, "other");
  EXPECT_TRUE(has(load(file, {"KAFKA_CLUSTER_ID=${ID}"}).errors, "would be used literally"));
  format_directory(temp.path() + "/b");
  Outcome outcome = load(file + "\nmetadata.log.dir=" + temp.path() + "/b", {"KAFKA_CLUSTER_ID=new"});
  EXPECT_EQ(outcome.errors + outcome.config.cluster_id, "");
  EXPECT_TRUE(has(outcome.notices, "KAFKA_CLUSTER_ID=new is ignored, because " + temp.path() + "/b has"));
}

TEST(WrongUnit, TheMessageNamesTheKeyAndConvertsTheValue) {
  EXPECT_EQ(load("log.retention.days=30").errors, "");
  EXPECT_TRUE(has(load("log.retention.days=30").notices, "is ignored; use log.retention.hours=720"));
  EXPECT_TRUE(has(load("", {"KAFKA_LOG_RETENTION_DAYS=-1"}).notices, "use log.retention.hours=-1"));
  EXPECT_TRUE(has(load("", {}, {"log.segment.mb=2"}).notices, "use log.segment.bytes=2097152"));
  EXPECT_TRUE(has(load("offsets.retention.ms=5").notices, "use offsets.retention.minutes and convert the value"));
  EXPECT_TRUE(has(load("log.retention.mins=5").errors, "use log.retention.minutes=5"));
  EXPECT_TRUE(has(check_topic_overrides({{"retention.days", "1"}}).error(), "use retention.ms=86400000"));
  EXPECT_TRUE(has(check_topic_overrides({{"log.retention.hours", "1"}}).error(), "use retention.ms=3600000"));
  const BrokerConfig broker = load("").config;
  EXPECT_TRUE(has(check_group_config(broker, {{"share.session.timeout.seconds", "50"}}).error(), "timeout.ms=50000"));
  EXPECT_TRUE(has(check_dynamic(broker, {{"log.retention.hours", "1"}}, true).error(), "log.retention.ms=3600000"));
  Lines warnings;
  with_dynamic(broker, {{"log.retention.days", "1"}}, {}, &warnings);
  EXPECT_TRUE(has(warnings.at(0), "use log.retention.ms=86400000"));
}

TEST(StoredValue, AnUnreadableValueNeitherDeletesNorSkipsRecords) {
  const storage::LogConfig defaults = load("log.retention.bytes=5").config.log_defaults;
  EXPECT_EQ(topic_log_config(defaults, {{"retention.ms", "-2"}}).retention_ms, -1);
  EXPECT_EQ(topic_log_config(defaults, {{"retention.bytes", "1T"}}).retention_bytes, -1);
  EXPECT_FALSE(topic_log_config(defaults, {{"cleanup.policy", "archive"}}).delete_policy);
  EXPECT_FALSE(with_dynamic(load("").config, {{"log.cleanup.policy", "archive"}}, {}).log_defaults.delete_policy);
  EXPECT_EQ(read_stored_value(*find_group_key("share.auto.offset.reset"), "oldest").value().text, "earliest");
}

}  // namespace
}  // namespace pelton::broker::config_reading_test
