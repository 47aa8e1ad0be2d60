#include "broker/core/config/load_config.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <utility>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "broker/core/config/direct_listeners.h"
#include "broker/core/config/dynamic_listeners.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/config/ssl_texts.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::config_load_test {
namespace {

using Sentences = std::vector<std::string>;

ConfigSources file(std::string text) {
  return {.file_name = "server.properties", .file_text = std::move(text), .environment = {},
          .overrides = {}};
}

BrokerConfig loaded(const ConfigSources& sources, Sentences* notices = nullptr) {
  Sentences own;
  auto config = load_config(sources, notices == nullptr ? own : *notices);
  if (!config) {
    ADD_FAILURE() << config.error().front();
    return {};
  }
  return *config;
}

Sentences errors(const ConfigSources& sources) {
  Sentences notices;
  auto config = load_config(sources, notices);
  return config ? Sentences{"(no error)"} : config.error();
}

TEST(LoadConfig, DefaultsOfASingleNode) {
  Sentences notices;
  BrokerConfig config = loaded({}, &notices);
  EXPECT_TRUE(notices.empty());
  EXPECT_EQ(config.node_id, 1);
  ASSERT_EQ(config.listeners.size(), 1u);
  EXPECT_EQ(config.listeners[0].name, "PLAINTEXT");
  EXPECT_EQ(config.listeners[0].bind.host, "");
  EXPECT_EQ(config.listeners[0].bind.port, 9092);
  EXPECT_EQ(config.listeners[0].advertised_host, "");
  EXPECT_EQ(config.log_defaults.flush_messages, 1);
  EXPECT_EQ(config.log_defaults.retention_ms, 604'800'000);
  EXPECT_EQ(config.num_partitions, 1);
}

// The texts of the table's defaults and the typed defaults must not drift apart.
TEST(LoadConfig, TableDefaultsAreTheDefaults) {
  std::string text;
  for (const BrokerKey* key : broker_keys()) {
    if (key->acts() && key->default_value) text += fmt::format("{}={}\n", key->name, *key->default_value);
  }
  BrokerConfig spelled = loaded(file(text));
  BrokerConfig plain = loaded({});
  EXPECT_EQ(spelled.num_partitions, plain.num_partitions);
  EXPECT_EQ(spelled.log_dirs, plain.log_dirs);
  EXPECT_EQ(spelled.log_level, plain.log_level);
  EXPECT_EQ(spelled.shards, plain.shards);
  EXPECT_EQ(spelled.group_min_session_timeout_ms, plain.group_min_session_timeout_ms);
  EXPECT_EQ(spelled.group_max_session_timeout_ms, plain.group_max_session_timeout_ms);
  EXPECT_EQ(spelled.group_initial_rebalance_delay_ms, plain.group_initial_rebalance_delay_ms);
  EXPECT_EQ(spelled.group_max_size, plain.group_max_size);
  EXPECT_EQ(spelled.offset_metadata_max_bytes, plain.offset_metadata_max_bytes);
  EXPECT_EQ(spelled.offsets_retention_minutes, plain.offsets_retention_minutes);
  EXPECT_EQ(spelled.offsets_topic_num_partitions, plain.offsets_topic_num_partitions);
  EXPECT_EQ(spelled.offsets_topic_segment_bytes, plain.offsets_topic_segment_bytes);
  EXPECT_EQ(spelled.socket_request_max_bytes, plain.socket_request_max_bytes);
  EXPECT_EQ(spelled.socket_send_buffer_bytes, plain.socket_send_buffer_bytes);
  EXPECT_EQ(spelled.socket_listen_backlog, plain.socket_listen_backlog);
  EXPECT_EQ(spelled.max_in_flight_per_connection, plain.max_in_flight_per_connection);
  EXPECT_EQ(spelled.connections_max_idle_ms, plain.connections_max_idle_ms);
  EXPECT_EQ(spelled.fetch_max_bytes, plain.fetch_max_bytes);
  EXPECT_EQ(spelled.max_fetch_sessions, plain.max_fetch_sessions);
  EXPECT_EQ(spelled.request_partition_limit, plain.request_partition_limit);
  EXPECT_EQ(spelled.producer_id_expiration_ms, plain.producer_id_expiration_ms);
  EXPECT_EQ(spelled.log_retention_check_interval_ms, plain.log_retention_check_interval_ms);
  EXPECT_EQ(spelled.flush_offset_checkpoint_interval_ms, plain.flush_offset_checkpoint_interval_ms);
  EXPECT_EQ(spelled.send_path, plain.send_path);
  const storage::LogConfig &a = spelled.log_defaults, &b = plain.log_defaults;
  EXPECT_TRUE(a == b);
  EXPECT_EQ(a.segment_bytes, b.segment_bytes);
  EXPECT_EQ(a.segment_ms, b.segment_ms);
  EXPECT_EQ(a.index_interval_bytes, b.index_interval_bytes);
  EXPECT_EQ(a.segment_index_bytes, b.segment_index_bytes);
  EXPECT_EQ(a.retention_ms, b.retention_ms);
  EXPECT_EQ(a.retention_bytes, b.retention_bytes);
  EXPECT_EQ(a.file_delete_delay_ms, b.file_delete_delay_ms);
  EXPECT_EQ(a.flush_messages, b.flush_messages);
  EXPECT_EQ(a.flush_ms, b.flush_ms);
  EXPECT_EQ(a.max_message_bytes, b.max_message_bytes);
  EXPECT_EQ(a.delete_policy, b.delete_policy);
  EXPECT_EQ(a.compact_policy, b.compact_policy);
  EXPECT_EQ(a.log_append_time, b.log_append_time);
}

TEST(LoadConfig, CordonsAreLogDirectoriesInAnySpelling) {
  std::string absolute = std::filesystem::absolute("b");
  Cordons cordons = loaded(file(fmt::format("log.dirs=/a,b,/c\ncordoned.log.dirs=/a/,{}", absolute))).cordons;
  EXPECT_TRUE(cordons.has("/a"));
  EXPECT_TRUE(cordons.has("b"));
  EXPECT_FALSE(cordons.has("/c"));
  EXPECT_EQ(errors(file("log.dir=/a\ncordoned.log.dirs=/b")),
            Sentences{"server.properties line 2: cordoned.log.dirs=/b: /b is not among the log directories"});
}

TEST(LoadConfig, ADirectoryHasOneSpelling) {
  for (const char* path : {"/a/b", "/a/b/", "/a//b/.", "/a/c/../b//"}) EXPECT_EQ(absolute_directory(path), "/a/b");
  EXPECT_EQ(absolute_directory("/"), "/");
  std::string absolute = std::filesystem::absolute("b");
  EXPECT_EQ(errors(file(fmt::format("log.dirs=b,{}", absolute))),
            Sentences{fmt::format("server.properties line 1: log.dirs=b,{0}: {0} is listed twice", absolute)});
}

TEST(LoadConfig, LinksAreFollowedToTellDirectoriesApart) {
  pelton::test::TempDir folder;
  std::filesystem::create_directories(folder.path() + "/disk/sub");
  std::filesystem::create_directory_symlink("disk/sub", folder.path() + "/link");
  EXPECT_EQ(errors(file(fmt::format("log.dirs={0}/disk/sub,{0}/link", folder.path()))).size(), 1u);
  BrokerConfig config = loaded(file(fmt::format("log.dirs={0}/d\nmetadata.log.dir={0}/link/../d", folder.path())));
  EXPECT_EQ(config.metadata_log_dir, folder.path() + "/link/../d");
}

TEST(LoadConfig, OverrideWinsOverEnvironmentOverFile) {
  ConfigSources sources = file("num.partitions=2\nnode.id=2\nbroker.rack=a\n");
  sources.environment = {"KAFKA_NUM_PARTITIONS=3", "KAFKA_NODE_ID=3", "HOME=/root"};
  sources.overrides = {"num.partitions=4", "num.partitions=5"};
  BrokerConfig config = loaded(sources);
  EXPECT_EQ(config.num_partitions, 5);
  EXPECT_EQ(config.node_id, 3);
  EXPECT_EQ(config.rack, "a");
  EXPECT_EQ(config.layers.from_files.at("num.partitions"), "5");
}

TEST(LoadConfig, StrongerSpellingWinsWhereverItStands) {
  EXPECT_EQ(loaded(file("log.retention.ms=5\nlog.retention.hours=1\nlog.retention.minutes=2"))
                .log_defaults.retention_ms, 5);
  EXPECT_EQ(loaded(file("log.retention.minutes=2\nlog.retention.hours=1")).log_defaults.retention_ms,
            120'000);
  EXPECT_EQ(loaded(file("log.retention.hours=-1")).log_defaults.retention_ms, -1);
  EXPECT_EQ(loaded(file("log.roll.ms=7\nlog.roll.hours=1")).log_defaults.segment_ms, 7);
  EXPECT_EQ(loaded(file("log.dirs=/b\nlog.dir=/a")).log_dirs, std::vector<std::string>{"/b"});
  EXPECT_EQ(loaded(file("log.flush.scheduler.interval.ms=9\nlog.flush.interval.ms=8"))
                .log_defaults.flush_ms, 8);
}

TEST(LoadConfig, CombinedModeFileOfApacheKafka) {
  Sentences notices;
  BrokerConfig config = loaded(file("process.roles=broker,controller\n"
                                    "node.id=7\n"
                                    "controller.quorum.voters=7@localhost:9093\n"
                                    "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093\n"
                                    "inter.broker.listener.name=PLAINTEXT\n"
                                    "advertised.listeners=PLAINTEXT://host.example:19092\n"
                                    "controller.listener.names=CONTROLLER\n"
                                    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,"
                                    "PLAINTEXT:PLAINTEXT,SSL:SSL\n"
                                    "num.network.threads=3\nnum.io.threads=8\n"
                                    "socket.send.buffer.bytes=102400\n"
                                    "log.dirs=/tmp/x\nnum.recovery.threads.per.data.dir=1\n"
                                    "offsets.topic.replication.factor=1\n"
                                    "log.segment.bytes=1073741824\n"),
                               &notices);
  EXPECT_EQ(config.node_id, 7);
  ASSERT_EQ(config.listeners.size(), 1u);
  EXPECT_EQ(config.listeners[0].bind.host, "127.0.0.1");
  EXPECT_EQ(config.listeners[0].advertised_host, "host.example");
  EXPECT_EQ(config.listeners[0].advertised_port, 19092);
  EXPECT_EQ(config.socket_send_buffer_bytes, 102'400);
  Sentences expected = {
      "a single node has no quorum and does not replicate; these keys are ignored: controller.quorum.voters",
      "Pelton uses one thread per shard instead of Kafka's thread pools; these keys are ignored: num.io.threads, "
      "num.network.threads"};
  EXPECT_EQ(notices, expected);
}

struct BadLine {
  const char* text;
  const char* error;
};

TEST(LoadConfig, SaysWhatIsWrongAndWhere) {
  const BadLine lines[] = {
      {"\nlog.segment.bytes=abc", "server.properties line 2: log.segment.bytes=abc: not a whole number"},
      {"log.segment.bytes=", "server.properties line 1: log.segment.bytes=: not a whole number"},
      {"max.connections=0", "server.properties line 1: max.connections=0 would block all connections"},
      {"log.segment.bytes=10", "server.properties line 1: log.segment.bytes=10: must be at least 1048576"},
      {"log.segment.bytes=2147483648",
       "server.properties line 1: log.segment.bytes=2147483648: does not fit in 32 bits"},
      {"log.retention.bytes=9223372036854775808",
       "server.properties line 1: log.retention.bytes=9223372036854775808: does not fit in 64 bits"},
      {"pelton.shards=1025", "server.properties line 1: pelton.shards=1025: must be at most 1024"},
      {"delete.topic.enable=yes",
       "server.properties line 1: delete.topic.enable=yes: must be true or false"},
      {"log.cleanup.policy=delete,shred",
       "server.properties line 1: log.cleanup.policy=delete,shred: must be one of compact, delete"},
      {"pelton.log.level=loud",
       "server.properties line 1: pelton.log.level=loud: must be one of trace, debug, info, warn, "
       "error"},
      {"log.retention.ms=0",
       "server.properties line 1: log.retention.ms=0: must be -1 (no limit) or at least 1"},
      {"log.segment.byte=1048576",
       "server.properties line 1: unknown key log.segment.byte=1048576; did you mean log.segment.bytes?"},
      {"num.partitoins=3",
       "server.properties line 1: unknown key num.partitoins=3; did you mean num.partitions?"},
      {"node.id=1\nbroker.id=2",
       "server.properties line 2: broker.id=2 and node.id=1 must be the same"},
      {"log.dirs=/a,/b,/c/../a/",
       "server.properties line 1: log.dirs=/a,/b,/c/../a/: /c/../a/ is listed twice"},
      {"group.min.session.timeout.ms=10\ngroup.max.session.timeout.ms=9",
       "server.properties line 1: group.min.session.timeout.ms=10 must not be above "
       "group.max.session.timeout.ms=9"},
      {"process.roles=controller",
       "server.properties line 1: process.roles=controller: Pelton cannot be the controller of other brokers; "
       "use Apache Kafka for this node, or set process.roles=broker,controller to run a single node"},
      {"controller.quorum.voters=1@a:1,2@b:1,3@c:1",
       "server.properties line 1: controller.quorum.voters=1@a:1,2@b:1,3@c:1: Pelton cannot be one of several "
       "voters; to join Apache Kafka controllers, set process.roles=broker"},
      {"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
       "server.properties line 1: authorizer.class.name=kafka.security.authorizer.AclAuthorizer: Pelton cannot load "
       "Java classes; the only authorizer is org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
  };
  for (const BadLine& line : lines) EXPECT_EQ(errors(file(line.text)), Sentences{line.error});
}

TEST(LoadConfig, SaysWhatIsWrongWithListeners) {
  const BadLine lines[] = {
      {"listeners=9092", "listeners: \"9092\" is not NAME://host:port"},
      {"listeners=PLAINTEXT://localhost", "listeners: \"PLAINTEXT://localhost\" is not NAME://host:port"},
      {"listeners=PLAINTEXT://:99999",
       "listeners: \"PLAINTEXT://:99999\": the port must be a number from 0 to 65535"},
      {"listeners=PLAINTEXT://::1:9092",
       "listeners: \"PLAINTEXT://::1:9092\": an IPv6 address must be in brackets: PLAINTEXT://[::1]:9092"},
      {"listeners=PLAINTEXT://a b:9092",
       "listeners: \"PLAINTEXT://a b:9092\": the host must be an address, a name or empty"},
      {"listeners=PLAINTEXT://a/b:9092",
       "listeners: \"PLAINTEXT://a/b:9092\": the host must be an address, a name or empty"},
      {"listeners=INSIDE://:9092", "listeners: INSIDE has no entry in listener.security.protocol.map"},
      {"listeners=PLAINTEXT://:1,PLAINTEXT://:2", "listeners: PLAINTEXT is listed twice"},
      {"listeners=A://:1,B://:1\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT",
       "listeners: A and B have the same address and port"},
      {"listeners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER",
       "listeners: no client listener is configured; add one that is not in controller.listener.names"},
      {"pelton.direct.listeners=FAST", "pelton.direct.listeners: FAST is not a client listener"},
      {"pelton.direct.first.broker.id=-1", "pelton.direct.first.broker.id=-1: must be at least 0"},
  };
  for (const BadLine& line : lines) {
    EXPECT_EQ(errors(file(line.text)), Sentences{std::string("server.properties line 1: ") + line.error});
  }
  EXPECT_EQ(errors(file("advertised.listeners=OUTSIDE://a:1\nlisteners=PLAINTEXT://:9092")),
            Sentences{"server.properties line 1: advertised.listeners: OUTSIDE is not among the listeners"});
  EXPECT_EQ(errors(file("advertised.listeners=PLAINTEXT://0.0.0.0:9092")),
            Sentences{"server.properties line 1: advertised.listeners: PLAINTEXT://0.0.0.0:9092: clients cannot "
                      "connect to that address; omit advertised.listeners to advertise the address that each client "
                      "connected to"});
  EXPECT_EQ(errors(file("advertised.listeners=PLAINTEXT://broker.example:0")),
            Sentences{"server.properties line 1: advertised.listeners: PLAINTEXT://broker.example:0: clients "
                      "cannot connect to port 0"});
  EXPECT_EQ(errors(file("listener.security.protocol.map=PLAINTEXT")),
            Sentences{"server.properties line 1: listener.security.protocol.map: \"PLAINTEXT\" is not "
                      "NAME:PROTOCOL"});
  EXPECT_EQ(errors(file("listener.security.protocol.map=PLAINTEXT:PLAIN")),
            Sentences{"server.properties line 1: listener.security.protocol.map: PLAIN: no such protocol"});
}

TEST(LoadConfig, ALoopbackAddressForEverybodyIsOneWarning) {
  for (const char* host : {"localhost", "127.0.0.1", "[::1]"}) {
    Sentences notices;
    BrokerConfig config = loaded(
        file(fmt::format("advertised.listeners=PLAINTEXT://{}:9092\n", host)), &notices);
    ASSERT_EQ(notices.size(), 1u) << host;
    EXPECT_NE(notices[0].find("clients on other machines would connect to themselves"),
              std::string::npos) << notices[0];
  }
  Sentences notices;
  loaded(file("listeners=PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=PLAINTEXT://localhost:9092\n"),
         &notices);
  loaded(file("listeners=PLAINTEXT://0.0.0.0:9092\nadvertised.listeners=PLAINTEXT://10.0.0.1:9092\n"),
         &notices);
  EXPECT_TRUE(notices.empty());
}

TEST(LoadConfig, ControllersListeners) {
  BrokerConfig config = loaded(file("listeners=PLAINTEXT://:9092,CONTROLLER://[::1]:9093\n"
                                    "controller.listener.names=CONTROLLER\n"
                                    "advertised.listeners=PLAINTEXT://:19092,CONTROLLER://c.example:19093\n"
                                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"));
  ASSERT_EQ(config.listeners.size(), 1u);
  EXPECT_EQ(config.listeners[0].advertised_host, "") << "the host that the client dialled";
  EXPECT_EQ(config.listeners[0].advertised_port, 19092);
  ASSERT_EQ(config.controller_listeners.size(), 1u);
  EXPECT_EQ(config.controller_listeners[0].bind.host, "::1");
  EXPECT_EQ(config.controller_listeners[0].advertised_host, "c.example");
  config = loaded(file("listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
                       "controller.listener.names=CONTROLLER\n"
                       "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL"));
  EXPECT_TRUE(config.controller_listeners[0].sasl && config.controller_listeners[0].tls);
  EXPECT_FALSE(config.listeners[0].sasl);
}

TEST(LoadConfig, ListenersOfEveryForm) {
  BrokerConfig config =
      loaded(file("listeners=plaintext://[::1]:9092 , OUT://:0,ALL://[::]:9094,NAMED://broker.example:9095\n"
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:plaintext,"
                  "ALL:PLAINTEXT,NAMED:PLAINTEXT"));
  ASSERT_EQ(config.listeners.size(), 4u);
  EXPECT_EQ(config.listeners[3].bind.host, "broker.example");
  EXPECT_EQ(config.listeners[0].name, "PLAINTEXT");
  EXPECT_EQ(config.listeners[0].bind.host, "::1");
  EXPECT_EQ(config.listeners[1].bind.host, "");
  EXPECT_EQ(config.listeners[1].bind.port, 0);
  EXPECT_EQ(config.listeners[2].bind.host, "");
}

TEST(LoadConfig, DirectListeners) {
  const std::string listeners = "listeners=IN://127.0.0.1:9092,FAST://127.0.0.1:9093,ALL://:9200\n"
                                "listener.security.protocol.map=IN:PLAINTEXT,FAST:PLAINTEXT,ALL:PLAINTEXT\n"
                                "pelton.direct.listeners=fast , ALL\npelton.direct.first.broker.id=50\n";
  BrokerConfig config = loaded(file(listeners + "node.id=7\n"));
  EXPECT_FALSE(config.listeners[0].direct());
  EXPECT_EQ(config.listeners[1].first_broker_id, 50);
  EXPECT_EQ(config.listeners[2].first_broker_id, 50);
  auto fault = [&](int shards) {
    config.shards = shards;
    auto checked = check_direct_listeners(config);
    return checked ? std::string() : checked.error();
  };
  EXPECT_EQ(fault(4), "");
  EXPECT_NE(fault(107 + 1).find("FAST uses ports 9093 to 9200 (one per shard), which conflicts with ALL on port 9200"),
            std::string::npos) << fault(108);
  config.node_id = 53;
  EXPECT_EQ(fault(3), "");
  EXPECT_NE(fault(4).find("would include node.id=53"), std::string::npos);
  config.listeners[1].advertised_port = 65'534;
  EXPECT_EQ(fault(2), "");
  EXPECT_NE(fault(3).find("3 consecutive ports (one per shard) starting at 65534"), std::string::npos);
  config.listeners[1].bind.port = 0;
  EXPECT_NE(fault(2).find("FAST has port 0"), std::string::npos);
  config.listeners[1] = config.listeners[0];
  config.listeners[2].first_broker_id = std::numeric_limits<int32_t>::max() - 1;
  EXPECT_EQ(fault(2), "");
  EXPECT_NE(fault(3).find("need consecutive 32-bit broker ids"), std::string::npos);
}

TEST(LoadConfig, AllErrorsAreToldAtOnce) {
  ConfigSources sources = file("num.partitions=0\nlog.dirs=\n");
  sources.environment = {"KAFKA_NODE_ID=x"};
  sources.overrides = {"nonsense"};
  EXPECT_EQ(errors(sources).size(), 4u);
}

TEST(LoadConfig, UnknownKeysAreToldAndIgnored) {
  Sentences notices;
  loaded(file("my.own.setting=1\nretention.ms=5\nlistener.name.x.sasl.kerberos.kinit.cmd=X\n"), &notices);
  Sentences expected = {
      "server.properties line 1: unknown key my.own.setting is ignored",
      "server.properties line 2: retention.ms is a topic key and is ignored in the broker configuration; the broker "
      "key is log.retention.ms",
      "Kerberos tickets are obtained when a login needs them; these keys are ignored: "
      "listener.name.x.sasl.kerberos.kinit.cmd"};
  std::ranges::sort(notices);
  std::ranges::sort(expected);
  EXPECT_EQ(notices, expected);
}

TEST(LoadConfig, AListenerOfProtocolSslHasTls) {
  Sentences notices;
  BrokerConfig config = loaded(file("listeners=PLAINTEXT://:1,SSL://:2,IN://:3,CONTROLLER://:4\n"
                                    "controller.listener.names=CONTROLLER\n"
                                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,IN:SSL,CONTROLLER:SSL\n"
                                    "listener.name.in.ssl.client.auth=required\n"),
                               &notices);
  EXPECT_TRUE(notices.empty());
  std::vector<bool> tls;
  for (const ListenerConfig& listener : config.listeners) tls.push_back(listener.tls);
  EXPECT_EQ(tls, (std::vector<bool>{false, true, true}));
  EXPECT_TRUE(config.controller_listeners[0].tls);
  EXPECT_EQ(config.places.at("listener.name.in.ssl.client.auth"), "server.properties line 4");
}

TEST(LoadConfig, ReplicationIsTakenAsOne) {
  Sentences notices;
  BrokerConfig config = loaded(file("default.replication.factor=3\nmin.insync.replicas=2\n"), &notices);
  EXPECT_EQ(config.layers.from_files.at("default.replication.factor"), "1");
  Sentences expected = {"server.properties line 1: default.replication.factor=3 is treated as 1: this is a single node",
                        "server.properties line 2: min.insync.replicas=2 is treated as 1: this is a single node"};
  EXPECT_EQ(notices, expected);
}

TEST(LoadConfig, ClusterIdOfTheEnvironment) {
  ConfigSources sources;
  sources.environment = {"CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qg"};
  EXPECT_EQ(loaded(sources).cluster_id, "MkU3OEVBNTcwNTJENDM2Qg");
  sources.overrides = {"pelton.cluster.id=abc"};
  EXPECT_EQ(loaded(sources).cluster_id, "abc");
}

TEST(LoadConfig, KeysGivenTwiceInOneSourceAreTold) {
  Sentences notices;
  ConfigSources sources = file("num.partitions=2\n\nnum.partitions=3\n");
  sources.overrides = {"delete.topic.enable=false"};
  sources.environment = {"KAFKA_NUM_PARTITIONS=3"};
  BrokerConfig config = loaded(sources, &notices);
  EXPECT_EQ(config.num_partitions, 3);
  EXPECT_EQ(notices, Sentences{"server.properties line 3: num.partitions is already set (server.properties line 1); "
                               "the later value is used"});
}

TEST(LoadConfig, SecretsAreNotInMessages) {
  // No text of this type is refused by itself, so the key is what is wrong.
  EXPECT_EQ(errors(file("ssl.key.passwrod=hunter2")),
            Sentences{"server.properties line 1: unknown key ssl.key.passwrod=[hidden]; did you mean "
                      "ssl.key.password?"});
}

TEST(LoadConfig, KeysThatDoNothingAreCheckedToo) {
  EXPECT_EQ(errors(file("num.io.threads=0")),
            Sentences{"server.properties line 1: num.io.threads=0: must be at least 1"});
  EXPECT_EQ(errors(file("group.consumer.session.timeout.ms=44999")),
            Sentences{"server.properties line 1: group.consumer.min.session.timeout.ms=45000 must not be "
                      "above group.consumer.session.timeout.ms=44999"});
  EXPECT_EQ(errors(file("queued.max.request.bytes=7")),
            Sentences{"server.properties line 1: socket.request.max.bytes=104857600 must not be above "
                      "queued.max.request.bytes=7"});
  EXPECT_EQ(errors(file("config.providers=file")),
            Sentences{"server.properties line 1: config.providers=file: set config.providers.file.class to the "
                      "class of the provider"});
}

TEST(LoadConfig, EachListenersOwnKeys) {
  Sentences notices;
  loaded(file("listener.name.plaintext.connections.max.idle.ms=5\n"), &notices);
  EXPECT_EQ(notices, Sentences{"server.properties line 1: listener.name.plaintext.connections.max.idle.ms: "
                               "connections.max.idle.ms cannot be set per listener; the key is ignored"});
}

TEST(Keys, TableIsSortedDistinctAndSaysWhatEachKeyDoes) {
  auto name = [](const BrokerKey* key) { return key->name; };
  EXPECT_TRUE(std::ranges::is_sorted(broker_keys(), {}, name));
  EXPECT_EQ(std::ranges::adjacent_find(broker_keys(), {}, name), broker_keys().end());
  for (const BrokerKey* key : broker_keys()) {
    EXPECT_EQ(find_broker_key(key->name), key);
    EXPECT_FALSE(key->text().empty()) << key->name;
    EXPECT_EQ(key->acts_in(true), !key->documentation.empty()) << key->name;
    EXPECT_FALSE(!key->acts_in(true) && key->set != nullptr) << key->name;
    // A key that can be changed at run time and acts is set by itself; those of TLS are read for each listener, and the
    // two that make the listeners are read together. Apache Kafka's dynamic config.providers applies to dynamic values,
    // which Pelton never resolves.
    EXPECT_FALSE(key->acts() && key->mode != UpdateMode::kReadOnly && key->set == nullptr &&
                 key->name != "config.providers" &&
                 !is_listener_ssl_key(key->name) &&
                 !is_listeners_key(key->name) && !is_mechanism_key(key->name))
        << key->name;
    if (key->default_value) {
      EXPECT_TRUE(parse_value(key->rule, *key->default_value).has_value()) << key->name;
    }
  }
}

TEST(Keys, SuggestsOnlyNearNames) {
  EXPECT_EQ(suggest_key("log.dir"), "log.dir");
  EXPECT_EQ(suggest_key("lgo.dirs"), "log.dirs");
  EXPECT_EQ(suggest_key("num.partition"), "num.partitions");
  EXPECT_EQ(suggest_key("confluent.metrics.enable"), "");
  EXPECT_EQ(suggest_key(std::string(1000, 'x')), "");
}

}  // namespace
}  // namespace pelton::broker::config_load_test
