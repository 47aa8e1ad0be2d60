#include "broker/core/metadata/topology.h"

#include <gtest/gtest.h>

#include "broker/core/metadata/replay.h"
#include "broker/core/request/request.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::topology_test {
namespace {

class TopologyTest : public ::testing::Test {
 protected:
  TopologyTest() {
    config.node_id = 4;
    ListenerConfig in, out;
    in.name = "IN";
    in.bind.port = 9092;
    out.name = "OUT";
    out.bind.port = 9093;
    out.advertised_host = "public.example";
    out.advertised_port = 19093;
    config.listeners = {in, out};
    connection.listener = "IN";
    connection.dialled = {"10.1.2.3", 9092};
  }

  Topology view() { return topology(*snapshot, connection, config); }

  BrokerConfig config;
  ConnectionInfo connection;
  CatalogReplay replay{1, BrokerConfig{}};
  std::shared_ptr<const CatalogSnapshot> snapshot = replay.snapshot();
  proto::Arena arena{1 << 20};
};

TEST_F(TopologyTest, AdvertisesWhatTheClientDialled) {
  ASSERT_EQ(view().brokers().size(), 1u);
  BrokerNode node = view().brokers()[0];
  EXPECT_EQ(node.id.value, 4);
  EXPECT_EQ(node.host, "10.1.2.3");
  EXPECT_EQ(node.port, 9092);
  EXPECT_FALSE(node.rack.has_value());
  EXPECT_EQ(view().controller().value, 4);
}

TEST_F(TopologyTest, AnIpv4ClientOfADualStackSocketDialledIpv4) {
  connection.dialled = {"::ffff:10.1.2.3", 9092};
  EXPECT_EQ(view().brokers()[0].host, "10.1.2.3");
  connection.dialled = {"::1", 9092};
  EXPECT_EQ(view().brokers()[0].host, "::1");
}

TEST_F(TopologyTest, AdvertisesWhatTheListenerSays) {
  connection.listener = "OUT";
  config.rack = "r1";
  BrokerNode node = view().brokers()[0];
  EXPECT_EQ(node.host, "public.example");
  EXPECT_EQ(node.port, 19093);
  EXPECT_EQ(node.rack, "r1");
}

TEST_F(TopologyTest, LeadersReplicasAndCoordinators) {
  PartitionInfo ours{.leader = 4, .replicas = {4, 9}, .isr = {4}, .directory = {}};
  PartitionInfo other{.leader = 9, .replicas = {9}, .isr = {9}, .directory = {}};
  EXPECT_EQ(view().leader(ours).value, 4);
  EXPECT_EQ(view().leader(other).value, -1);
  EXPECT_EQ(view().replicas(ours, arena).size(), 2u);
  EXPECT_EQ(view().in_sync(ours, arena).size(), 1u);
  ASSERT_EQ(view().offline(ours, arena).size(), 1u);
  EXPECT_EQ(view().offline(ours, arena)[0].value, 9);
  EXPECT_EQ(view().coordinator("__consumer_offsets", 0), nullptr);

  MetadataRecords records;
  proto::BrokerId self(4);
  proto::PartitionRecord partition;
  partition.partition_id = 0;
  partition.topic_id.bytes[0] = 1;
  partition.replicas = {&self, 1};
  partition.leader = self;
  records.add(proto::TopicRecord{.name = "__consumer_offsets", .topic_id = partition.topic_id});
  records.add(partition);
  for (size_t i = 0; i < records.count(); ++i) ASSERT_TRUE(replay.apply(records.value(i), 0).has_value());
  snapshot = replay.snapshot();
  Topology changed = view();
  ASSERT_NE(changed.coordinator("__consumer_offsets", 0), nullptr);
  EXPECT_EQ(changed.coordinator("__consumer_offsets", 0)->port, 9092);
  EXPECT_EQ(changed.coordinator("__consumer_offsets", 1), nullptr);
}

// Shard k as broker 100 + k, k ports higher.
TEST_F(TopologyTest, AClusterShowsUnfencedBrokersWithTheListener) {
  config.cluster.enabled = true;
  Uuid online, failed, unassigned;
  online.bytes.front() = 1;
  failed.bytes.front() = 2;
  unassigned.bytes.back() = 1;
  CatalogReplay cluster(1, config);
  MetadataRecords records;
  for (int32_t id = 1; id <= 5; ++id) {
    proto::RegisterBrokerRecord::BrokerEndpoint endpoint{.name = id == 2 ? "OUT" : "IN", .host = "host", .port = 9092};
    records.add(proto::RegisterBrokerRecord{.broker_id = proto::BrokerId(id), .end_points = {&endpoint, 1},
                                            .fenced = id == 1, .log_dirs = {&online, 1}}, 3);
  }
  for (size_t i = 0; i < records.count(); ++i) ASSERT_TRUE(cluster.apply(records.value(i), 0).has_value());
  snapshot = cluster.snapshot();
  Topology shown = view();
  EXPECT_EQ(shown.brokers().size(), 3u);
  EXPECT_EQ(shown.controller().value, 4);
  PartitionInfo partition{.leader = 5, .replicas = {1, 2, 3, 4, 5, 6}};
  partition.extra = std::make_shared<PartitionExtra>(
      PartitionExtra{.directories = {online, online, failed, unassigned, online, online}});
  EXPECT_EQ(shown.leader(partition).value, 5);
  std::vector<int32_t> offline;
  for (proto::BrokerId id : shown.offline(partition, arena)) offline.push_back(id.value);
  EXPECT_EQ(offline, (std::vector<int32_t>{1, 2, 3, 6}));
  partition.leader = 2;
  EXPECT_EQ(shown.leader(partition).value, -1);
}

class DirectTopologyTest : public TopologyTest {
 protected:
  DirectTopologyTest() {
    config.shards = 3;
    for (ListenerConfig& listener : config.listeners) listener.first_broker_id = 100;
    connection.first_broker_id = 100;
    connection.dialled.port = 9094;  // shard 2's
  }
};

TEST_F(DirectTopologyTest, EveryShardIsABroker) {
  Topology shown = view();
  ASSERT_EQ(shown.brokers().size(), 3u);
  for (int shard = 0; shard < 3; ++shard) {
    const BrokerNode& node = shown.brokers()[static_cast<size_t>(shard)];
    EXPECT_EQ(node.id.value, 100 + shard);
    EXPECT_EQ(node.host, "10.1.2.3");
    EXPECT_EQ(node.port, 9092 + shard);
  }
  EXPECT_EQ(shown.controller().value, 100);
  connection.listener = "OUT";
  Topology outside = view();
  EXPECT_EQ(outside.brokers()[2].host, "public.example");
  EXPECT_EQ(outside.brokers()[2].port, 19095);
}

TEST_F(DirectTopologyTest, APartitionsBrokerIsItsShard) {
  PartitionInfo second{.leader = 4, .replicas = {4, 9}, .isr = {4}, .directory = {}, .shard = 2};
  PartitionInfo first{.leader = 4, .replicas = {4}, .isr = {4}, .directory = {}, .shard = 0};
  Topology shown = view();
  EXPECT_EQ(shown.leader(second).value, 102);
  ASSERT_EQ(shown.replicas(second, arena).size(), 2u);
  EXPECT_EQ(shown.replicas(second, arena)[0].value, 102);
  EXPECT_EQ(shown.replicas(second, arena)[1].value, 9);
  EXPECT_EQ(shown.in_sync(second, arena)[0].value, 102);
  EXPECT_EQ(shown.offline(second, arena)[0].value, 9);
  // The same persisted replicas, but another shard: not the list that was made last.
  EXPECT_EQ(shown.in_sync(first, arena)[0].value, 100);
  EXPECT_TRUE(shown.offline(first, arena).empty());
}

TEST_F(DirectTopologyTest, WhatClientsCallAShardIsPersistedAsThisBroker) {
  EXPECT_EQ(shown_id(connection, config, 1).value, 101);
  EXPECT_EQ(persisted_id(connection, config, 100), 4);
  EXPECT_EQ(persisted_id(connection, config, 102), 4);
  EXPECT_EQ(persisted_id(connection, config, 103), 103);
  EXPECT_EQ(persisted_id(connection, config, 99), 99);
  EXPECT_EQ(persisted_id(connection, config, -5), -5);
  EXPECT_EQ(persisted_name(connection, config, "101", arena), "4");
  EXPECT_EQ(persisted_name(connection, config, "4", arena), "4");
  EXPECT_EQ(persisted_name(connection, config, "101x", arena), "101x");
  EXPECT_EQ(persisted_name(connection, config, "", arena), "");
  connection.first_broker_id = -1;
  EXPECT_EQ(shown_id(connection, config, 1).value, 4);
  EXPECT_EQ(persisted_id(connection, config, 101), 101);
}

}  // namespace
}  // namespace pelton::broker::topology_test
