#include "tools/cli/rules/cluster_state.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "tools/cli/rules/cluster_problems.h"

namespace pelton::cli::cluster_state_test {
namespace {

ClusterState with_up(const BrokerIds& ids) {
  ClusterState cluster;
  for (int32_t id : ids) cluster.brokers[id].down_reason.clear();
  return cluster;
}

PartitionState partition(const BrokerIds& replicas, const BrokerIds& isr, const BrokerIds& adding = {}) {
  return {.leader = isr.empty() ? -1 : isr.front(), .replicas = replicas, .isr = isr, .adding = adding, .min_isr = 2};
}

TEST(ClusterState, RanksPartitionsByTheirLiveReplicas) {
  const PartitionState full = partition({1, 2, 3}, {1, 2, 3});
  EXPECT_EQ(with_up({1, 2, 3}).health(full), Health::kHealthy);
  EXPECT_EQ(with_up({1, 2}).health(full), Health::kUnderReplicated);
  EXPECT_EQ(with_up({1}).health(full), Health::kBelowMinIsr);
  EXPECT_EQ(with_up({2, 3}).health(full), Health::kOffline);
  EXPECT_EQ(with_up({1}).health(partition({1}, {1})), Health::kHealthy);
}

TEST(ClusterState, ListsTheUsersPartitionsBeforeInternalOnes) {
  ClusterState cluster = with_up({1, 2, 3});
  const std::map<std::string, BrokerIds> isrs = {
      {"__consumer_offsets", {1}}, {"__remote_log_metadata", {}}, {"a", {1, 2}}, {"b", {}}, {"c", {1, 2, 3}}};
  for (const auto& [topic, isr] : isrs) cluster.partitions.emplace_back(partition({1, 2, 3}, isr)).id.topic = topic;
  std::string order;
  for (const PartitionState* each : cluster.unhealthy_partitions()) order += each->id.topic + ' ';
  EXPECT_EQ(order, "b a __remote_log_metadata __consumer_offsets ");
}

TEST(ClusterState, NamesTheNodesThatAreDown) {
  ClusterState cluster = with_up({1});
  EXPECT_TRUE(cluster_problems(cluster).empty());
  cluster.controller_error = {client::ErrorCode::kTimedOut, "timed out"};
  cluster.brokers[2].down_reason = "it is fenced";
  cluster.quorum.leader = 7;
  cluster.quorum.voters = {
      {.id = 7, .last_fetch_ms = 50'000}, {.id = 8, .last_fetch_ms = 40'000}, {.id = 9, .last_fetch_ms = 39'999}};
  const std::vector<std::string> wanted = {"No active controller responds (timed out).",
                                           "Broker 2 is down: it is fenced.",
                                           "Controller 9 is down: it does not fetch the metadata log."};
  EXPECT_EQ(cluster_problems(cluster), wanted);
}

TEST(ClusterState, AnOfflineMemberOfTheIsrDoesNotCount) {
  const ClusterState cluster = with_up({1, 3});
  PartitionState refilling = partition({1, 2, 3}, {1, 3});
  refilling.min_isr = 1;
  EXPECT_EQ(cluster.stop_effect(refilling, 1), StopEffect::kNone);
  refilling.offline = {3};
  EXPECT_EQ(cluster.stop_effect(refilling, 1), StopEffect::kHarmful);
  EXPECT_TRUE(replica_lags(refilling, 3));
}

TEST(ClusterState, AStopMustLeaveTheMinimumIsr) {
  const ClusterState cluster = with_up({1, 2, 3});
  EXPECT_EQ(cluster.stop_effect(partition({1, 2, 3}, {1, 2, 3}), 1), StopEffect::kNone);
  EXPECT_EQ(cluster.stop_effect(partition({1, 2, 3}, {1, 2}), 2), StopEffect::kHarmful);
  EXPECT_EQ(cluster.stop_effect(partition({1, 2, 3}, {1}), 1), StopEffect::kHarmful);
  EXPECT_EQ(cluster.stop_effect(partition({1, 2, 3}, {1}), 3), StopEffect::kNone);
  EXPECT_EQ(with_up({1, 2}).stop_effect(partition({1, 2, 3}, {1, 2, 3}), 1), StopEffect::kHarmful);
}

TEST(ClusterState, AStopWaitsOnlyForRedundancyThatCanReturn) {
  const ClusterState cluster = with_up({1, 2});
  EXPECT_EQ(cluster.stop_effect(partition({1}, {1}), 1), StopEffect::kUnavoidable);
  EXPECT_EQ(cluster.stop_effect(partition({1, 2}, {1, 2}), 1), StopEffect::kUnavoidable);
  EXPECT_EQ(cluster.stop_effect(partition({1, 2}, {1}), 1), StopEffect::kHarmful);
  PartitionState strict = partition({1, 2, 3}, {1, 2});
  strict.min_isr = 3;
  EXPECT_EQ(cluster.stop_effect(strict, 1), StopEffect::kHarmful);
}

TEST(ClusterState, ACancellationMustLeaveTheMinimumIsr) {
  const ClusterState cluster = with_up({1, 2, 4, 5});
  EXPECT_FALSE(cluster.needs_adding_replicas(partition({1, 2, 3, 4, 5}, {1, 2, 4}, {4, 5})));
  EXPECT_FALSE(cluster.needs_adding_replicas(partition({1, 2, 3, 4, 5}, {1}, {4, 5})));
  EXPECT_FALSE(cluster.needs_adding_replicas(partition({1, 4, 5}, {1, 4}, {4, 5})));
  EXPECT_TRUE(cluster.needs_adding_replicas(partition({1, 2, 3, 4, 5}, {1, 3, 4}, {4, 5})));
  EXPECT_TRUE(cluster.needs_adding_replicas(partition({1, 5, 6}, {6}, {5, 6})));
}

TEST(ClusterState, AnIncompleteReplicaIsNoCopy) {
  const ClusterState cluster = with_up({1, 2});
  PartitionState pair = partition({1, 2}, {1, 2});
  pair.min_isr = 1;
  pair.incomplete[1] = {.state = client::CopyState::kElectable};
  EXPECT_EQ(cluster.health(pair), Health::kIncomplete);
  EXPECT_TRUE(replica_lags(pair, 1));
  EXPECT_FALSE(replica_lags(pair, 2));
  EXPECT_EQ(cluster.stop_effect(pair, 1), StopEffect::kNone);
  EXPECT_EQ(cluster.stop_effect(pair, 2), StopEffect::kHarmful);
  pair.isr = {1};
  EXPECT_EQ(cluster.stop_effect(pair, 2), StopEffect::kHarmful);
}

TEST(ClusterState, ALogThatIsBeingCreatedIsNoFault) {
  PartitionState pair = partition({1, 2}, {1, 2});
  pair.incomplete[1] = {.state = client::CopyState::kBusy};
  EXPECT_EQ(with_up({1, 2}).health(pair), Health::kHealthy);
  EXPECT_EQ(with_up({1, 2}).copies(pair), BrokerIds{2});
}

TEST(ClusterState, ABrokersOwnListReplacesTheObservedProblems) {
  using Texts = std::vector<std::string>;
  ClusterState cluster = with_up({1});
  cluster.brokers[1].log_dirs = {{.path = "/disk", .online = false}};
  cluster.brokers[1].problems = {{"certificate", false, "A certificate expires."}};
  EXPECT_EQ(cluster_problems(cluster), Texts{"Directory /disk of broker 1 is offline."});
  cluster.brokers[1].problems.push_back({"disk", true, "A disk has failed."});
  EXPECT_EQ(cluster_problems(cluster), Texts{"Broker 1: A disk has failed."});
  EXPECT_EQ(cluster_warnings(cluster), Texts{"Broker 1: A certificate expires."});
}

TEST(ClusterState, NewAndLeaderlessReplicasDoNotLag) {
  EXPECT_TRUE(replica_lags(partition({1, 2}, {1}), 2));
  EXPECT_FALSE(replica_lags(partition({1, 2}, {1}), 3));
  EXPECT_FALSE(replica_lags(partition({1, 2}, {}), 2));
  EXPECT_FALSE(replica_lags(partition({1, 2}, {1}, {2}), 2));
  EXPECT_EQ(with_up({1, 2}).health(partition({1, 2}, {1}, {2})), Health::kHealthy);
}

}  // namespace
}  // namespace pelton::cli::cluster_state_test
