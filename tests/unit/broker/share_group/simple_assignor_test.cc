// The simple assignor: coverage, balance and stickiness.
#include "broker/coordinator/share_group/simple_assignor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <random>
#include <utility>

namespace pelton::broker::share_group::simple_assignor_test {
namespace {

using Targets = std::vector<assignor::SharedAssignment>;

assignor::TopicAssignment topic(uint8_t id, size_t partitions) {
  assignor::TopicAssignment result{Uuid{{id}}, std::vector<int32_t>(partitions)};
  std::iota(result.partitions.begin(), result.partitions.end(), 0);
  return result;
}

// Stores the targets as the members' previous targets.
Targets assign_and_keep(AssignorInput& input) {
  Targets targets = assign_simple(input);
  for (size_t i = 0; i < targets.size(); ++i) input.members[i].target = targets[i];
  return targets;
}

struct Counts {
  explicit Counts(const Targets& targets) {
    for (const auto& target : targets) {
      size_t& load = loads.emplace_back();
      for (const auto& [id, partitions] : target ? *target : assignor::Assignment{}) {
        EXPECT_TRUE(std::ranges::adjacent_find(partitions, std::greater_equal<>()) == partitions.end());
        load += partitions.size();
        for (int32_t partition : partitions) ++sharers[{id, partition}];
      }
    }
  }

  std::vector<size_t> loads;
  std::map<std::pair<Uuid, int32_t>, size_t> sharers;
};

TEST(SimpleAssignor, EqualSubscriptionsStayBalancedThroughRandomChanges) {
  std::mt19937 random(1);
  AssignorInput input{.subscriptions = {{0, 1}}};
  for (int round = 0; round < 2'000; ++round) {
    const size_t first = 1 + random() % 9, second = 1 + random() % 4;
    input.assignable = {topic(1, first), topic(2, second)};
    std::ranges::shuffle(input.members, random);
    input.members.resize(1 + random() % 30);
    const Targets targets = assign_and_keep(input);
    const Counts counts(targets);
    const size_t partitions = first + second;
    ASSERT_EQ(counts.sharers.size(), partitions);
    for (const auto& [partition, members] : counts.sharers)
      ASSERT_EQ(members, (targets.size() + partitions - 1) / partitions);
    const auto [least, most] = std::ranges::minmax(counts.loads);
    ASSERT_GE(least, 1U);
    ASSERT_LE(most - least, 1U);
    ASSERT_EQ(assign_simple(input), targets) << "an unchanged input keeps every pointer";
  }
}

TEST(SimpleAssignor, DifferentSubscriptionsCoverEveryTopicOfEveryMember) {
  const AssignorInput input{.assignable = {topic(1, 4), topic(2, 1), topic(3, 2)},
                            .subscriptions = {{0}, {0, 1}, {}},
                            .members = {{0}, {1}, {2}, {1}}};
  const Targets targets = assign_simple(input);
  const Counts counts(targets);
  EXPECT_EQ(counts.sharers.size(), 5U);
  EXPECT_EQ((counts.sharers.at({Uuid{{2}}, 0})), 2U);
  EXPECT_EQ(targets[0]->size(), 1U);
  EXPECT_EQ(targets[1]->size(), 2U);
  EXPECT_EQ(targets[2], nullptr);
}

TEST(SimpleAssignor, PartitionsThatAreNotInitializedAreNeverAssigned) {
  AssignorInput input{.assignable = {topic(1, 4)}, .subscriptions = {{0}}, .members = {{0}}};
  assign_and_keep(input);
  input.assignable[0].partitions = {1, 7};
  EXPECT_EQ(*assign_simple(input)[0], input.assignable);
}

TEST(SimpleAssignor, NewMemberOfALargeGroupTakesOnlyItsOwnShare) {
  AssignorInput input{.assignable = {topic(1, 20'000)}, .subscriptions = {{0}}};
  input.members.resize(999);
  const Targets before = assign_and_keep(input);
  input.members.emplace_back();
  const Targets after = assign_simple(input);
  EXPECT_EQ(Counts(after).loads, std::vector<size_t>(1'000, 20));
  for (size_t i = 0; i < before.size(); ++i)
    ASSERT_TRUE(std::ranges::includes(before[i]->front().partitions, after[i]->front().partitions));
}

}  // namespace
}  // namespace pelton::broker::share_group::simple_assignor_test
