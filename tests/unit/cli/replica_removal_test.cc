#include "tools/cli/rules/replica_removal.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::cli::replica_removal_test {
namespace {

ClusterState with_up(const BrokerIds& ids) {
  ClusterState cluster;
  for (int32_t id : ids) cluster.brokers[id].down_reason.clear();
  cluster.topic_ids["t"] = "a-B_c";
  return cluster;
}

PartitionState partition(const BrokerIds& replicas, const BrokerIds& isr, const BrokerIds& lacking = {}) {
  PartitionState state{.id = {"t", 0}, .leader = isr.front(), .replicas = replicas, .isr = isr, .reporting = replicas};
  for (int32_t id : lacking) {
    state.incomplete[id] = {.state = client::CopyState::kElectable, .lack = {5, 9}, .lack_offsets = 4};
  }
  return state;
}

TEST(ReplicaRemoval, AnInSyncCopyMustRemain) {
  const ClusterState cluster = with_up({1, 2});
  EXPECT_FALSE(removal_risks_records(cluster, partition({1, 2}, {1, 2}), {2}));
  EXPECT_FALSE(removal_risks_records(cluster, partition({1, 2}, {1, 2}, {1}), {2}));
  EXPECT_TRUE(removal_risks_records(cluster, partition({1, 2}, {1, 2}, {2}), {2}));
  EXPECT_TRUE(removal_risks_records(cluster, partition({1, 2}, {1}, {2}), {2}));
  EXPECT_TRUE(removal_risks_records(cluster, partition({1, 2}, {1, 2}, {1, 2}), {2}));
  EXPECT_FALSE(removal_risks_records(cluster, partition({1, 2}, {1, 2}, {1, 2}), {2, 1}));
}

TEST(ReplicaRemoval, AnAbsentReplicaMayHaveWhatTheOthersLack) {
  EXPECT_FALSE(removal_risks_records(with_up({2}), partition({1, 2}, {2}), {2}));
  EXPECT_TRUE(removal_risks_records(with_up({2}), partition({1, 2}, {2}, {2}), {2}));
}

TEST(ReplicaRemoval, AnApacheKafkaReplicaMayHaveCopiedTheGap) {
  const ClusterState cluster = with_up({1, 2, 3, 4, 5});
  PartitionState mixed = partition({1, 2, 3, 4}, {1, 2, 3, 4}, {1});
  mixed.reporting = {1, 2};
  EXPECT_TRUE(removal_risks_records(cluster, mixed, {1, 3, 4}));
  EXPECT_TRUE(removal_risks_records(with_up({1, 3, 4}), mixed, {1, 3, 4}));
  EXPECT_TRUE(needs_two_steps(cluster, mixed, {1, 3, 4, 5}));
  EXPECT_EQ(cluster.stop_effect(mixed, 2), StopEffect::kHarmful);
  for (const int32_t other : {1, 3}) {
    EXPECT_EQ(cluster.stop_effect(mixed, other), StopEffect::kNone);
    EXPECT_FALSE(removal_risks_records(cluster, mixed, without_ids(mixed.replicas, {other})));
  }
  mixed.reporting = {1, 2, 3};
  EXPECT_EQ(cluster.stop_effect(mixed, 2), StopEffect::kNone) << "another Pelton replica has the records";
  mixed.incomplete[3] = mixed.incomplete[1];
  EXPECT_EQ(cluster.stop_effect(mixed, 2), StopEffect::kHarmful);
  mixed.incomplete[3].lack.end = 20;
  EXPECT_EQ(cluster.stop_effect(mixed, 2), StopEffect::kHarmful) << "the two gaps overlap";
  EXPECT_TRUE(removal_risks_records(cluster, mixed, {1, 3, 4}));
  mixed.adding = {2};
  EXPECT_TRUE(cancellation_risks_records(cluster, mixed));
  mixed.incomplete[3].lack.begin = 9;
  EXPECT_FALSE(cancellation_risks_records(cluster, mixed)) << "each has what the other lacks";
  mixed.adding.clear();
  mixed.incomplete.clear();
  mixed.reporting = {2};
  EXPECT_EQ(cluster.stop_effect(mixed, 2), StopEffect::kNone) << "no replica lacks records";
}

TEST(ReplicaRemoval, WithoutALeaderOnlyAKnownLackKeepsTheOthers) {
  PartitionState offline = partition({1, 2}, {1}, {2});
  offline.leader = -1;
  EXPECT_TRUE(removal_risks_records(with_up({2}), offline, {2}));
  offline.incomplete[2] = {.state = client::CopyState::kUnverified, .intact = true};
  EXPECT_FALSE(removal_risks_records(with_up({2}), offline, {2}));
}

TEST(ReplicaRemoval, ANewReplicaOfADamagedLeaderProvesNothing) {
  PartitionState moving = partition({2, 1}, {1, 2}, {1});
  moving.adding = {2};
  EXPECT_TRUE(removal_risks_records(with_up({1, 2}), moving, {2}));
}

TEST(ReplicaRemoval, ACancellationKeepsANewReplicaThatMayHaveMore) {
  const ClusterState cluster = with_up({1, 2});
  const auto adding_2 = [](PartitionState state) {
    state.adding = {2};
    return state;
  };
  EXPECT_FALSE(cancellation_risks_records(cluster, adding_2(partition({2, 1}, {1, 2}))));
  EXPECT_FALSE(cancellation_risks_records(cluster, adding_2(partition({2, 1}, {1, 2}, {1, 2}))));
  EXPECT_TRUE(cancellation_risks_records(cluster, adding_2(partition({2, 1}, {1, 2}, {1}))));
  EXPECT_TRUE(cancellation_risks_records(with_up({1}), adding_2(partition({2, 1}, {1}, {1}))));
}

TEST(ReplicaRemoval, AMoveTakesTwoStepsUnlessTwoCopiesStay) {
  const ClusterState cluster = with_up({1, 2, 3, 5, 6});
  EXPECT_TRUE(needs_two_steps(cluster, partition({1}, {1}), {2}));
  EXPECT_TRUE(needs_two_steps(cluster, partition({1, 4}, {1}), {1, 2}));
  EXPECT_TRUE(needs_two_steps(cluster, partition({1, 2}, {1, 2}, {2}), {2, 3}));
  EXPECT_TRUE(needs_two_steps(cluster, partition({1, 2}, {1, 2}), {2, 3}));
  EXPECT_TRUE(needs_two_steps(cluster, partition({1, 2, 3}, {1, 2, 3}), {3, 5, 6}));
  EXPECT_TRUE(needs_two_steps(cluster, partition({1, 2, 3}, {1, 2, 3}, {2}), {2, 3, 5}));
  EXPECT_FALSE(needs_two_steps(cluster, partition({1, 2, 3}, {1, 2, 3}), {2, 3, 5}));
  EXPECT_FALSE(needs_two_steps(cluster, partition({1, 2, 3}, {1, 2, 3}, {1}), {2, 3, 5}));
  EXPECT_FALSE(needs_two_steps(cluster, partition({1, 4}, {1}), {2, 4}));
  EXPECT_FALSE(needs_two_steps(cluster, partition({1}, {1}), {1, 2}));
  PartitionState on_kafka = partition({1}, {1});
  on_kafka.reporting.clear();
  EXPECT_FALSE(needs_two_steps(cluster, on_kafka, {2}));
}

TEST(ReplicaRemoval, AMarkerRestoresTheWholeMove) {
  ClusterState cluster = with_up({1, 2, 13});
  const MoveMarkers markers = {marker_of_move(cluster, partition({1, 2}, {1, 2}), {13, 2})};
  const auto marked = [&](const BrokerIds& replicas) {
    cluster.partitions = {partition(replicas, replicas)};
    apply_move_markers(cluster, markers);
    return cluster.partitions.front();
  };
  EXPECT_EQ(marked({13, 2, 1}).original(), (BrokerIds{2, 1}));
  EXPECT_EQ(marked({13, 2, 1}).target(), (BrokerIds{13, 2}));
  EXPECT_FALSE(marked({13, 2}).reassigning());
  EXPECT_FALSE(marked({1, 2}).reassigning());
  cluster.topic_ids["t"] = "another";
  EXPECT_FALSE(marked({13, 2, 1}).reassigning());
}

TEST(ReplicaRemoval, ANewTargetKeepsTheOriginalReplicas) {
  ClusterState cluster = with_up({1, 3});
  const auto start_move = [&](const PartitionState& state, const BrokerIds& to) {
    const MoveMarkers markers = {marker_of_move(cluster, state, to)};
    PartitionState moving = partition(intermediate_replicas(state, to), state.isr);
    moving.adding = without_ids(to, state.replicas);
    cluster.partitions = {moving};
    apply_move_markers(cluster, markers);
    return cluster.partitions.front();
  };
  const PartitionState first = start_move(partition({1}, {1}), {2});
  EXPECT_EQ(awaited_replicas(first), BrokerIds{2});
  for (const BrokerIds& to : {BrokerIds{3}, BrokerIds{1, 2, 3}}) {
    EXPECT_TRUE(needs_two_steps(cluster, first, to));
    const PartitionState second = start_move(first, to);
    EXPECT_EQ(second.original(), BrokerIds{1});
    EXPECT_EQ(second.target(), to);
    EXPECT_EQ(second.controller_adding, BrokerIds{3});
    EXPECT_EQ(awaited_replicas(second), without_ids(to, {1}));
  }
}

}  // namespace
}  // namespace pelton::cli::replica_removal_test
