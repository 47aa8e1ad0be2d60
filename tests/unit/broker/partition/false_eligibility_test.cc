// The states in which the controller lists a broker without a complete copy as eligible to lead.
#include "broker/replica/partition/false_eligibility.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace pelton::broker::false_eligibility_test {
namespace {

using enum FalseEligibility::Kind;

PartitionInfo with_extra(PartitionInfo info, PartitionExtra extra) {
  info.extra = std::make_shared<PartitionExtra>(std::move(extra));
  return info;
}

FalseEligibility::Kind kind_of(const PartitionInfo& info, const PartitionInfo& first, int32_t min_isr = 2) {
  TopicInfo topic{.partitions = {first, info}};
  topic.replication.min_insync_replicas = min_isr;
  return find_false_eligibility(topic, info).kind;
}

TEST(FalseEligibility, TheFirstPartitionDecidesWhetherTheLeaderCanEndIt) {
  const PartitionInfo moved = with_extra({.leader = 1, .replicas = {1}, .isr = {1}}, {.eligible_leader_replicas = {2}});
  const PartitionInfo replicated{.replicas = {2, 3}};
  EXPECT_EQ(kind_of(moved, moved), kRemovable);
  EXPECT_EQ(kind_of(moved, replicated), kLasting);
  EXPECT_EQ(kind_of(moved, replicated, 1), kRemovable);
  EXPECT_EQ(kind_of(moved, with_extra(replicated, {.removing_replicas = {2}})), kPassing);
}

TEST(FalseEligibility, AFollowerThatMayJoinEndsItByItself) {
  const PartitionInfo lagging =
      with_extra({.leader = 1, .replicas = {1, 3}, .isr = {1}}, {.eligible_leader_replicas = {2, 3}});
  EXPECT_EQ(kind_of(lagging, lagging), kPassing);
}

TEST(FalseEligibility, ItBlocksAnElectionUnlessACompleteCopyIsEligible) {
  const auto leaderless = [](const std::vector<int32_t>& eligible) {
    return with_extra({.replicas = {1, 2}},
                      {.eligible_leader_replicas = eligible, .directories = {Uuid{{1}}, kIncompleteDirectoryId}});
  };
  const PartitionInfo first{.replicas = {2, 3}};
  EXPECT_EQ(kind_of(leaderless({2, 3}), first), kBlocking);
  EXPECT_EQ(kind_of(leaderless({1, 2, 3}), first), kNone);
  EXPECT_EQ(kind_of(leaderless({}), first), kNone);
  EXPECT_EQ(kind_of({.replicas = {2}, .directory = kIncompleteDirectoryId}, first), kEmptied);
}

}  // namespace
}  // namespace pelton::broker::false_eligibility_test
