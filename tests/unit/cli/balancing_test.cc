// Tests the planner's rules for traffic, space and leaders. replica_planner_test.cc has those for racks and counts.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/unit/cli/generated_cluster.h"
#include "tools/cli/rules/disk_space.h"
#include "tools/cli/rules/leader_planner.h"

namespace pelton::cli::balancing_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;
const PlanGoal kRebalance{.rebalance = true};

// PELTON_PLANNER_SEED selects other seeds than the usual ones.
unsigned first_seed() {
  const char* text = std::getenv("PELTON_PLANNER_SEED");  // NOLINT(concurrency-mt-unsafe)
  return text == nullptr ? 0 : static_cast<unsigned>(std::stoul(text));
}

// Each broker has one disk of 1000 MiB.
ClusterState empty_brokers(int32_t count) {
  ClusterState cluster;
  for (int32_t id = 1; id <= count; ++id) {
    cluster.brokers[id] = {.down_reason = "",
                           .log_dirs = {{.path = "a", .total_bytes = 1000 * kMiB, .usable_bytes = 1000 * kMiB}}};
  }
  return cluster;
}

void add(ClusterState& cluster, const std::string& topic, const BrokerIds& replicas, uint64_t mib, uint64_t rate = 0) {
  const client::TopicPartition id{topic, static_cast<int32_t>(cluster.partitions.size())};
  cluster.partitions.push_back({.id = id,
                                .leader = replicas[0],
                                .replicas = replicas,
                                .isr = replicas,
                                .bytes = mib * kMiB,
                                .write_rate = rate});
  for (int32_t broker : replicas) {
    client::LogDirDescription& directory = cluster.brokers[broker].log_dirs[0];
    directory.replicas.push_back({id, static_cast<int64_t>(mib * kMiB)});
    directory.usable_bytes -= static_cast<int64_t>(mib * kMiB);
  }
}

struct Outcome {
  BrokerLoads loads;
  uint64_t copied_mib = 0;
};

Outcome outcome(const ClusterState& cluster, const std::vector<Placement>& plan) {
  Outcome result;
  for (size_t i = 0; i < plan.size(); ++i) {
    const PartitionState& partition = cluster.partitions[i];
    add_load(result.loads, partition, plan[i].replicas, plan[i].replicas[0]);
    result.copied_mib += partition.bytes / kMiB * without_ids(plan[i].replicas, partition.replicas).size();
  }
  return result;
}

Outcome planned(const ClusterState& cluster, const PlanGoal& goal = kRebalance) {
  return outcome(cluster, *plan_replicas(cluster, goal));
}

TEST(Balancing, BusyLeadersAreSpreadWithoutACopy) {
  ClusterState cluster = empty_brokers(3);
  for (int32_t i = 0; i < 12; ++i)
    add(cluster, "t", {(i % 3) + 1, ((i + 1) % 3) + 1, ((i + 2) % 3) + 1}, 10, i % 3 == 0 ? kMiB : 0);
  Outcome result = planned(cluster);
  EXPECT_EQ(result.copied_mib, 0U);
  for (const auto& [id, load] : result.loads) {
    EXPECT_TRUE(load.leader_rate == kMiB || load.leader_rate == 2 * kMiB) << id;
    EXPECT_EQ(load.leaders, 4U) << id;
  }
}

TEST(Balancing, ANewBrokerGetsTrafficAndNotOnlyEmptyReplicas) {
  ClusterState cluster = empty_brokers(4);
  for (int32_t i = 0; i < 16; ++i)
    add(cluster, "t", {(i % 3) + 1, ((i + 1) % 3) + 1, ((i + 2) % 3) + 1}, i < 4 ? 50 : 0, i < 4 ? kMiB : 0);
  Outcome result = planned(cluster);
  EXPECT_EQ(result.copied_mib, 150U);
  for (const auto& [id, load] : result.loads) {
    EXPECT_EQ(load.write_rate(), 3 * kMiB) << id;
    EXPECT_EQ(load.leader_rate, kMiB) << id;
    EXPECT_EQ(load.replicas, 12U) << id;
  }
}

TEST(Balancing, TrafficComesBeforeSizeAndTheSmallerCopyWins) {
  ClusterState cluster = empty_brokers(2);
  add(cluster, "a", {1}, 60, kMiB);
  add(cluster, "b", {1}, 40, kMiB);
  add(cluster, "c", {2}, 100);
  const auto plan = *plan_replicas(cluster, kRebalance);
  EXPECT_EQ(plan[0].replicas, BrokerIds{1});
  EXPECT_EQ(plan[1].replicas, BrokerIds{2});
  EXPECT_EQ(plan[2].replicas, BrokerIds{2});
}

TEST(Balancing, AnIdleClusterIsBalancedInProportionToItsDisks) {
  ClusterState cluster = empty_brokers(2);
  cluster.brokers[2].log_dirs[0].total_bytes = cluster.brokers[2].log_dirs[0].usable_bytes = 3000 * kMiB;
  for (int i = 0; i < 4; ++i) add(cluster, std::to_string(i), {1}, 100);
  EXPECT_EQ(planned(cluster).loads[2].bytes, 300 * kMiB);
  cluster.brokers[2].log_dirs[0].total_bytes = -1;
  EXPECT_EQ(planned(cluster).loads[2].bytes, 200 * kMiB);
}

TEST(Balancing, RoomComesBeforeTraffic) {
  ClusterState cluster = empty_brokers(2);
  for (int i = 0; i < 4; ++i) add(cluster, "t", {1}, 100, kMiB);
  cluster.brokers[2].log_dirs[0].usable_bytes = 350 * kMiB;
  EXPECT_EQ(planned(cluster).copied_mib, 100U);
  cluster.brokers[2].log_dirs[0].usable_bytes = 100 * kMiB;
  EXPECT_EQ(planned(cluster).copied_mib, 0U);
  EXPECT_EQ(planned(cluster, {.rebalance = true, .ignore_space = true}).copied_mib, 200U);
}

TEST(Balancing, AFullDiskIsRelievedByAnotherDiskOfItsBroker) {
  ClusterState cluster = empty_brokers(1);
  for (uint64_t mib : {600, 200, 60, 40}) add(cluster, "t", {1}, mib);
  cluster.brokers[1].log_dirs.push_back({.path = "b", .total_bytes = 1000 * kMiB, .usable_bytes = 1000 * kMiB});
  std::vector<size_t> moved;
  for (const Placement& placement : std::vector(*plan_replicas(cluster, kRebalance)))
    moved.push_back(placement.log_dirs.size());
  EXPECT_EQ(moved, (std::vector<size_t>{0, 0, 1, 1}));
}

TEST(Balancing, ADrainFitsWhereItCanAndCountsRunningCopies) {
  ClusterState cluster = empty_brokers(3);
  for (int i = 0; i < 4; ++i) add(cluster, "t", {1}, 100, kMiB);
  cluster.brokers[2].log_dirs[0].usable_bytes = 260 * kMiB;
  EXPECT_EQ(planned(cluster, {.drained = {1}}).loads[2].bytes, 0U);
  add(cluster, "u", {1}, 500);
  cluster.partitions.back().replicas = {3, 1};
  cluster.partitions.back().adding = {3};
  cluster.partitions.back().removing = {1};
  Outcome result = planned(cluster, {.drained = {1}});
  EXPECT_EQ(result.loads[2].bytes, 100 * kMiB);
  EXPECT_EQ(result.loads[3].bytes, 800 * kMiB);
}

TEST(Balancing, ADrainPacksTightlyIfItMust) {
  ClusterState cluster = empty_brokers(3);
  for (uint64_t mib : {300, 200, 200}) add(cluster, "t", {1}, mib);
  cluster.brokers[2].log_dirs[0].usable_bytes = (150 + 410) * kMiB;
  cluster.brokers[3].log_dirs[0].usable_bytes = (150 + 310) * kMiB;
  EXPECT_EQ(planned(cluster, {.drained = {1}}).loads[3].bytes, 300 * kMiB);
}

// Other files fill the disks, so that the brokers' replicas are even.
ClusterState with_free_mib(const std::vector<uint64_t>& free) {
  ClusterState cluster = empty_brokers(static_cast<int32_t>(free.size()));
  for (auto& [id, broker] : cluster.brokers) {
    for (int i = 0; i < 10; ++i) add(cluster, "t", {id}, 20);
    broker.log_dirs[0].usable_bytes = static_cast<int64_t>(free[static_cast<size_t>(id - 1)] * kMiB);
  }
  return cluster;
}

TEST(Balancing, AFullDiskIsRelievedOnceAndAsFarAsOthersAllow) {
  EXPECT_EQ(planned(with_free_mib({10, 210, 210})).copied_mib, 120U);
  ClusterState cluster = with_free_mib({100, 700});
  const auto plan = *plan_replicas(cluster, kRebalance);
  EXPECT_EQ(outcome(cluster, plan).copied_mib, 100U);
  for (size_t i = 0; i < plan.size(); ++i) {
    PartitionState& partition = cluster.partitions[i];
    if (plan[i].replicas == partition.replicas) continue;
    partition.replicas = {2, 1};
    partition.adding = {2};
    partition.removing = {1};
  }
  EXPECT_EQ(planned(cluster).copied_mib, 0U);
}

TEST(Balancing, APartitionWhoseMoveMightNotFinishStays) {
  ClusterState cluster = empty_brokers(3);
  for (int i = 0; i < 2; ++i) add(cluster, "t", {1}, 100);
  cluster.partitions[0].leader = -1;
  cluster.partitions[1].incomplete[1] = {};
  EXPECT_EQ(planned(cluster).copied_mib, 0U);
}

TEST(Balancing, ARunningMoveKeepsItsTarget) {
  ClusterState cluster = empty_brokers(3);
  add(cluster, "t", {2}, 10, kMiB);
  add(cluster, "t", {2, 1}, 1, kMiB);
  cluster.partitions[1].adding = {2};
  cluster.partitions[1].removing = {1};
  EXPECT_EQ((*plan_replicas(cluster, kRebalance))[1].replicas, BrokerIds{2});
}

TEST(Balancing, NamesOnlyAPartitionAboveOneLeadersShare) {
  ClusterState cluster = empty_brokers(3);
  for (uint64_t rate : {1, 5, 3, 1}) add(cluster, "t", {1}, 1, rate * kMiB);
  EXPECT_EQ(too_busy_partitions(cluster, kRebalance), std::vector<const PartitionState*>{&cluster.partitions[1]});
  for (PartitionState& partition : cluster.partitions) partition.write_rate /= 10'000;
  EXPECT_TRUE(too_busy_partitions(cluster, kRebalance).empty());
}

TEST(Balancing, ADemotedBrokerComesLastUntilARebalance) {
  for (uint64_t rate : {0U, 10U, 1'000'000U}) {
    ClusterState cluster = empty_brokers(4);
    for (int32_t i = 0; i < 12; ++i) add(cluster, "t", {(i % 4) + 1, ((i + 1) % 4) + 1, ((i + 2) % 4) + 1}, 10, rate);
    auto demote = [&](int32_t broker) {
      const std::vector<Placement> plan = plan_demotion(cluster, broker);
      Outcome result = outcome(cluster, plan);
      EXPECT_EQ(result.copied_mib, 0U);
      for (size_t i = 0; i < plan.size(); ++i) {
        EXPECT_EQ(has_id(plan[i].replicas, broker), plan[i].replicas.back() == broker);
        cluster.partitions[i].replicas = plan[i].replicas;
        cluster.partitions[i].leader = plan[i].replicas[0];
      }
      return result.loads;
    };
    EXPECT_EQ(demote(1)[1].leaders, 0U);
    EXPECT_EQ(planned(cluster, {.drained = {4}}).loads[1].leaders, 0U);
    Outcome result = planned(cluster);
    EXPECT_EQ(result.copied_mib, 0U);
    EXPECT_EQ(result.loads[1].leaders, 3U);
    EXPECT_EQ(demote(4)[1].leaders, 0U);
    EXPECT_EQ(demote(3)[2].leaders, 9U) << "broker 2 has 9 replicas, and the others are demoted";
  }
}

TEST(Balancing, ADrainGivesADemotedBrokerReplicasButNoLeaderships) {
  ClusterState cluster = empty_brokers(3);
  add(cluster, "t", {2, 1}, 10);
  for (int i = 0; i < 4; ++i) add(cluster, "t", {3, 2}, 10);
  Outcome result = planned(cluster, {.drained = {3}});
  EXPECT_EQ(result.loads[1].replicas, 5U);
  EXPECT_EQ(result.loads[1].leaders, 0U);
}

TEST(Balancing, TheSuccessorOfADemotedLeaderIsACompleteReplicaInSync) {
  ClusterState cluster = empty_brokers(4);
  add(cluster, "t", {1, 2, 3, 4}, 1);
  cluster.partitions[0].isr = {1, 3, 4};
  cluster.partitions[0].incomplete[3] = {};
  EXPECT_EQ(plan_demotion(cluster, 1)[0].replicas, (BrokerIds{4, 2, 3, 1}));
  cluster.partitions[0].isr = {1, 3};
  cluster.partitions[0].incomplete[3].has_damage = true;
  EXPECT_EQ(plan_demotion(cluster, 1)[0].replicas, (BrokerIds{1, 2, 3, 4}));
}

// Within a round, the copies may all finish before any space is freed.
void apply_within_space(GeneratedCluster& cluster, const std::vector<Placement>& plan) {
  for (size_t round = 0; round <= std::ranges::max(plan, {}, &Placement::round).round; ++round) {
    std::map<std::pair<int32_t, size_t>, uint64_t> incoming;
    for (size_t i = 0; i < plan.size(); ++i) {
      if (plan[i].round != round) continue;
      for (const auto& disk : cluster.copies(i, plan[i])) incoming[disk] += cluster.state.partitions[i].bytes;
    }
    for (const auto& [disk, bytes] : incoming) {
      const client::LogDirDescription& directory = cluster.state.brokers[disk.first].log_dirs[disk.second];
      const auto used =
          static_cast<double>(directory.total_bytes - directory.usable_bytes) + static_cast<double>(bytes);
      ASSERT_LE(used, kMaxDiskFill * static_cast<double>(directory.total_bytes)) << "broker " << disk.first;
    }
    cluster.apply(plan, round);
  }
}

size_t racks_of(const ClusterState& cluster, const BrokerIds& ids) {
  std::set<std::string> racks;
  for (int32_t id : ids) racks.insert(cluster.brokers.at(id).rack);
  return racks.size();
}

TEST(Balancing, NoStepOfARandomPlanOverfillsADiskOrLosesARack) {
  size_t later_rounds = 0;
  for (unsigned seed = first_seed(); seed < first_seed() + 60; ++seed) {
    SCOPED_TRACE(seed);
    GeneratedCluster cluster({.brokers = static_cast<int32_t>(4 + (seed % 5)),
                              .partitions = 20 + (seed % 7 * 20),
                              .replicas = 1 + (seed % 3),
                              .racks = static_cast<int32_t>(1 + (seed % 4)),
                              .disks = 1 + (seed / 4 % 3),
                              .fill = 0.6 + (0.03 * (seed % 11))},
                             seed);
    const ClusterState before = cluster.state;
    const auto plan = *plan_replicas(before, kRebalance);
    later_rounds += std::ranges::max(plan, {}, &Placement::round).round;
    apply_within_space(cluster, plan);
    for (size_t i = 0; i < plan.size(); ++i) {
      const BrokerIds &old = before.partitions[i].replicas, &ids = plan[i].replicas;
      ASSERT_EQ(std::set(ids.begin(), ids.end()).size(), old.size());
      ASSERT_GE(racks_of(before, ids), racks_of(before, old));
    }
  }
  EXPECT_GT(later_rounds, 0U);
}

TEST(Balancing, RandomClustersEndEvenStayThereAndGrowCheaply) {
  for (unsigned seed = first_seed(); seed < first_seed() + 12; ++seed) {
    SCOPED_TRACE(seed);
    const auto brokers = static_cast<int32_t>(4 + (seed % 9));
    GeneratedCluster cluster({.brokers = brokers,
                              .partitions = 60 * static_cast<size_t>(brokers),
                              .replicas = 1 + (seed % 3),
                              .fill = 0.2,
                              .idle = seed % 4 == 3},
                             seed);
    for (int run = 0; run < 2; ++run) {
      const uint64_t copied = cluster.apply(*plan_replicas(cluster.state, kRebalance));
      EXPECT_LE(static_cast<double>(copied) / cluster.fair_share_of_bytes(), run == 1 ? 1.3 : brokers);
      if (too_busy_partitions(cluster.state, kRebalance).empty()) {
        EXPECT_LE(cluster.peak(&BrokerLoad::write_rate), 1.1);
        EXPECT_LE(cluster.peak(&BrokerLoad::leader_rate), 1.1);
      }
      EXPECT_FALSE(cluster.is_changed_by(*plan_replicas(cluster.state, kRebalance)));
      for (int i = 0; i < 3; ++i)
        EXPECT_FALSE(cluster.is_changed_by(*plan_replicas(cluster.sampled_again(), kRebalance)));
      cluster.add_broker();
    }
  }
}

TEST(Balancing, ARandomDrainCopiesOnlyItsReplicasAndEvensOutTheRest) {
  for (unsigned seed = first_seed(); seed < first_seed() + 10; ++seed) {
    SCOPED_TRACE(seed);
    GeneratedCluster cluster({.partitions = 400, .disks = 1 + (seed % 2), .fill = 0.2}, seed);
    cluster.apply(*plan_replicas(cluster.state, kRebalance));
    const ClusterState before = cluster.state;
    const auto plan = *plan_replicas(before, {.drained = {1}});
    for (size_t i = 0; i < plan.size(); ++i) {
      const BrokerIds& old = before.partitions[i].replicas;
      ASSERT_EQ(without_ids(old, plan[i].replicas), has_id(old, 1) ? BrokerIds{1} : BrokerIds());
    }
    apply_within_space(cluster, plan);
    EXPECT_LE(cluster.peak(&BrokerLoad::write_rate), 1.1);
  }
}

}  // namespace
}  // namespace pelton::cli::balancing_test
