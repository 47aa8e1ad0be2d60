#include "tools/cli/rules/replica_planner.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace pelton::cli::replica_planner_test {
namespace {

using Counts = std::map<int32_t, size_t>;

// Each letter is the rack of a broker, and a space stands for no rack. The ids start at 1.
ClusterState in_racks(std::string_view racks) {
  ClusterState cluster;
  int32_t id = 0;
  for (char rack : racks) {
    cluster.brokers[++id] = {
        .rack = std::string(rack == ' ' ? 0 : 1, rack), .down_reason = "", .log_dirs = {{"/data"}}};
  }
  return cluster;
}

void add(ClusterState& cluster, const std::string& topic, const BrokerIds& replicas, uint64_t bytes = 1) {
  const auto index = static_cast<int32_t>(cluster.partitions.size());
  cluster.partitions.push_back(
      {.id = {topic, index}, .leader = replicas[0], .replicas = replicas, .isr = replicas, .bytes = bytes});
}

// Places three replicas in turn on the first `brokers` brokers.
void add_striped(ClusterState& cluster, int32_t topics, int32_t partitions, int32_t brokers) {
  for (int32_t i = 0; i < topics * partitions; ++i) {
    add(cluster, std::to_string(i / partitions), {i % brokers + 1, (i + 1) % brokers + 1, (i + 2) % brokers + 1});
  }
}

// Applies a plan, and returns the bytes that it copies.
uint64_t carry_out(ClusterState& cluster, const PlanGoal& goal) {
  auto plan = plan_replicas(cluster, goal);
  EXPECT_TRUE(plan) << plan.error().message();
  uint64_t bytes = 0;
  for (size_t i = 0; plan && i < plan->size(); ++i) {
    PartitionState& partition = cluster.partitions[i];
    bytes += partition.bytes * without_ids((*plan)[i].replicas, partition.replicas).size();
    partition.replicas = partition.isr = (*plan)[i].replicas;
  }
  return bytes;
}

Counts counts_of(const ClusterState& cluster, bool only_leaders = false) {
  Counts counts;
  for (const PartitionState& partition : cluster.partitions) {
    for (int32_t id : partition.replicas) counts[id] += !only_leaders || id == partition.replicas[0] ? 1 : 0;
  }
  return counts;
}

size_t racks_of(const ClusterState& cluster, const BrokerIds& ids) {
  std::set<std::string> racks;
  for (int32_t id : ids) racks.insert(cluster.brokers.at(id).rack);
  return racks.size();
}

TEST(ReplicaPlanner, ANewBrokerGetsItsShareAndNothingElseMoves) {
  ClusterState cluster = in_racks("    ");
  add_striped(cluster, 4, 12, 3);
  EXPECT_EQ(carry_out(cluster, {.rebalance = true}), 36U);
  EXPECT_EQ(counts_of(cluster), (Counts{{1, 36}, {2, 36}, {3, 36}, {4, 36}}));
  EXPECT_EQ(counts_of(cluster, true), (Counts{{1, 12}, {2, 12}, {3, 12}, {4, 12}}));
}

TEST(ReplicaPlanner, MovesTheSmallestReplicasOfEachTopic) {
  ClusterState cluster = in_racks("  ");
  for (uint64_t bytes : {900, 100, 800, 200}) add(cluster, "busy", {1}, bytes);
  for (int i = 0; i < 4; ++i) add(cluster, "empty", {1}, 0);
  EXPECT_EQ(carry_out(cluster, {.rebalance = true}), 300U);
}

TEST(ReplicaPlanner, RacksComeBeforeEqualCounts) {
  ClusterState cluster = in_racks("abca");
  add_striped(cluster, 1, 12, 3);
  EXPECT_EQ(carry_out(cluster, {.rebalance = true}), 6U);
  EXPECT_EQ(counts_of(cluster), (Counts{{1, 6}, {2, 12}, {3, 12}, {4, 6}}));
}

TEST(ReplicaPlanner, ADrainMovesOnlyThatBrokersReplicasAndKeepsTheRacks) {
  ClusterState cluster = in_racks("abcab");
  add_striped(cluster, 1, 6, 3);
  cluster.brokers[1].down_reason = "it is fenced";
  EXPECT_EQ(carry_out(cluster, {.drained = {1}}), 6U);
  EXPECT_EQ(counts_of(cluster), (Counts{{2, 6}, {3, 6}, {4, 6}}));
}

TEST(ReplicaPlanner, DownCordonedAndExcludedBrokersReceiveNothing) {
  ClusterState cluster = in_racks("     ");
  add(cluster, "t", {1});
  cluster.brokers[2].down_reason = "it is fenced";
  cluster.brokers[3].log_dirs[0].cordoned = true;
  EXPECT_FALSE(plan_replicas(cluster, {.drained = {1}, .excluded = {4, 5}}));
  EXPECT_FALSE(plan_replicas(cluster, {.replication_factor = 4}));
  carry_out(cluster, {.drained = {1}, .excluded = {4}});
  EXPECT_EQ(cluster.partitions[0].replicas, BrokerIds{5});
}

TEST(ReplicaPlanner, ChangesTheReplicationFactorOfTheSelectedPartitions) {
  ClusterState cluster = in_racks("aabc");
  add(cluster, "t", {1});
  add(cluster, "u", {1});
  carry_out(cluster, {.only = {{"t", 0}}, .replication_factor = 3});
  EXPECT_EQ(cluster.partitions[0].replicas, (BrokerIds{1, 3, 4}));
  EXPECT_EQ(cluster.partitions[1].replicas, BrokerIds{1});
  cluster.partitions[0].isr = {4};
  EXPECT_EQ(carry_out(cluster, {.replication_factor = 1}), 0U);
  EXPECT_EQ(cluster.partitions[0].replicas, BrokerIds{4});
}

TEST(ReplicaPlanner, ContinuesAReassignmentInProgress) {
  ClusterState cluster = in_racks("    ");
  add(cluster, "t", {4, 2, 1});
  cluster.partitions[0].adding = {4};
  cluster.partitions[0].removing = {1};
  carry_out(cluster, {.drained = {1}});
  EXPECT_EQ(cluster.partitions[0].replicas, (BrokerIds{4, 2}));
}

TEST(ReplicaPlanner, RejectsAMixOfBrokersWithAndWithoutRacks) {
  EXPECT_FALSE(plan_replicas(in_racks("ab "), {.rebalance = true}));
  EXPECT_TRUE(plan_replicas(in_racks("ab "), {.rebalance = true, .ignore_racks = true}));
}

TEST(ReplicaPlanner, RandomClustersEndSpreadBalancedAndStable) {
  for (unsigned seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    std::string racks(4 + random() % 6, ' ');
    for (char& rack : racks) rack = static_cast<char>('a' + random() % (1 + seed % 4));
    ClusterState cluster = in_racks(racks);
    BrokerIds ids(racks.size());
    std::iota(ids.begin(), ids.end(), 1);
    for (int i = 0; i < 60; ++i) {
      std::shuffle(ids.begin(), ids.end() - 1, random);
      add(cluster, std::to_string(i / 10), {ids.begin(), ids.begin() + 1 + i / 20}, random() % 1000);
    }
    carry_out(cluster, {.rebalance = true});
    const auto again = *plan_replicas(cluster, {.rebalance = true});
    for (size_t i = 0; i < again.size(); ++i) {
      const BrokerIds& replicas = cluster.partitions[i].replicas;
      ASSERT_EQ(again[i].replicas, replicas);
      ASSERT_EQ(std::set(replicas.begin(), replicas.end()).size(), 1 + i / 20);
      ASSERT_EQ(racks_of(cluster, replicas), std::min(replicas.size(), racks_of(cluster, ids)));
    }
    Counts counts = counts_of(cluster);
    for (int32_t a : ids) {
      for (int32_t b : ids) ASSERT_TRUE(racks_of(cluster, {a, b}) == 2 || counts[a] <= counts[b] + 1);
    }
  }
}

TEST(ReplicaPlanner, MovesTheMinimumOf100000Partitions) {
  ClusterState cluster = in_racks("abcabcabcabcabc");
  add_striped(cluster, 1000, 100, 12);
  EXPECT_EQ(carry_out(cluster, {.rebalance = true}), 60'000U);
  for (const auto& [id, count] : counts_of(cluster)) EXPECT_EQ(count, 20'000U) << id;
}

}  // namespace
}  // namespace pelton::cli::replica_planner_test
