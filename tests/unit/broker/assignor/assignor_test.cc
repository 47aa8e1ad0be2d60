#include "broker/coordinator/assignor/assignor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <numeric>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace pelton::broker::assignor::assignor_test {
namespace {

using Owners = std::map<std::pair<uint32_t, int32_t>, size_t>;  // From topic index and partition to member index.
using Targets = std::vector<SharedAssignment>;

Uuid id_of(uint32_t topic) { return {.bytes = {1, static_cast<uint8_t>(topic >> 8), static_cast<uint8_t>(topic)}}; }
uint32_t index_of(const Uuid& id) { return (uint32_t{id.bytes[1]} << 8) | id.bytes[2]; }

// All topics form subscription 0.
Input with_topics(const std::vector<int32_t>& sizes) {
  Input input{.subscriptions = {{}}};
  for (uint32_t topic = 0; topic < sizes.size(); ++topic) {
    input.topics.push_back({id_of(topic), sizes[topic]});
    input.subscriptions[0].push_back(topic);
  }
  return input;
}

// Writes each member's target as "topic:partition,partition", and separates the members with "|".
std::string describe(const Targets& targets) {
  std::string text;
  for (const SharedAssignment& target : targets) {
    for (const TopicAssignment& topic : target ? *target : Assignment{}) {
      text += std::to_string(index_of(topic.topic_id)) + ":";
      for (int32_t number : topic.partitions) text += std::to_string(number) + ",";
      text.back() = ' ';
    }
    text += "| ";
  }
  return text;
}

// Assigns, and stores the result as the previous targets.
std::string step(Kind kind, Input& input) {
  Targets targets = assign(kind, input);
  for (size_t member = 0; member < targets.size(); ++member) input.members[member].target = targets[member];
  return describe(targets);
}

// Checks that the targets are sorted, and that each subscribed partition has exactly one owner that subscribes to it.
Owners check_owners(const Input& input) {
  Owners owners;
  std::set<uint32_t> subscriptions, topics;
  for (size_t index = 0; index < input.members.size(); ++index) {
    const Member& member = input.members[index];
    subscriptions.insert(member.subscription);
    if (!member.target) continue;
    EXPECT_TRUE(std::ranges::is_sorted(*member.target, {}, &TopicAssignment::topic_id));
    for (const TopicAssignment& topic : *member.target) {
      uint32_t topic_index = index_of(topic.topic_id);
      EXPECT_TRUE(std::ranges::binary_search(input.subscriptions[member.subscription], topic_index));
      EXPECT_TRUE(!topic.partitions.empty() && std::ranges::is_sorted(topic.partitions));
      for (int32_t number : topic.partitions) {
        EXPECT_TRUE(number >= 0 && number < input.topics.at(topic_index).partitions);
        EXPECT_TRUE(owners.emplace(std::pair(topic_index, number), index).second) << "a partition has two owners";
      }
    }
  }
  for (uint32_t index : subscriptions) {
    topics.insert(input.subscriptions[index].begin(), input.subscriptions[index].end());
  }
  size_t expected = 0;
  for (uint32_t topic : topics) expected += static_cast<size_t>(input.topics[topic].partitions);
  EXPECT_EQ(owners.size(), expected);
  return owners;
}

// Checks that no subscriber of a topic has 2 partitions fewer than an owner of that topic.
void check_balance(const Input& input, const Owners& owners) {
  std::vector<size_t> loads(input.members.size());
  for (const auto& [partition, owner] : owners) ++loads[owner];
  std::vector<size_t> least(input.topics.size(), owners.size());
  for (size_t member = 0; member < loads.size(); ++member) {
    for (uint32_t topic : input.subscriptions[input.members[member].subscription]) {
      least[topic] = std::min(least[topic], loads[member]);
    }
  }
  for (const auto& [partition, owner] : owners) ASSERT_LE(loads[owner], least[partition.first] + 1);
}

size_t count_moves(const Owners& before, const Owners& after) {
  return static_cast<size_t>(
      std::ranges::count_if(after, [&](const auto& entry) { return before.at(entry.first) != entry.second; }));
}

// A seeded group whose members, subscriptions and topics change at random.
class ChangingGroup {
 public:
  ChangingGroup(uint32_t seed, bool same_subscription) : random_(seed) {
    std::vector<int32_t> sizes(1 + below(6));
    for (int32_t& size : sizes) size = static_cast<int32_t>(below(30));
    input = with_topics(sizes);
    for (uint32_t more = same_subscription ? 0 : 1 + below(5); more > 0; --more) {
      std::vector<uint32_t>& topics = input.subscriptions.emplace_back();
      for (uint32_t topic = 0; topic < sizes.size(); ++topic) {
        if (below(2) == 0) topics.push_back(topic);
      }
    }
    for (uint32_t members = 1 + below(12); members > 0; --members) join();
  }

  void change() {
    Member& member = input.members[below(input.members.size())];
    switch (below(5)) {
      case 0:
        join();
        break;
      case 1:
        std::swap(member, input.members.back());
        if (input.members.size() > 1) input.members.pop_back();
        break;
      case 2:
        member.subscription = below(input.subscriptions.size());
        break;
      case 3:
        input.topics[below(input.topics.size())].partitions = static_cast<int32_t>(below(30));
        break;
      default:  // A crash can leave targets that overlap.
        member.target = input.members[below(input.members.size())].target;
    }
  }

  void join() {
    Member member{.id = std::to_string(random_()), .subscription = below(input.subscriptions.size())};
    if (below(3) == 0) member.instance_id = std::to_string(random_());
    input.members.push_back(member);
  }

  Input input;

 private:
  uint32_t below(size_t limit) { return static_cast<uint32_t>(random_() % limit); }

  std::mt19937 random_;
};

TEST(Assignor, KindsHaveKafkasNames) {
  EXPECT_EQ(find_kind("uniform"), Kind::kUniform);
  EXPECT_EQ(find_kind("range"), Kind::kRange);
  EXPECT_EQ(find_kind("Range"), std::nullopt);
}

TEST(Assignor, NothingIsAssignedWithoutMembersOrSubscriptions) {
  for (Kind kind : {Kind::kUniform, Kind::kRange}) {
    Input input = with_topics({3});
    EXPECT_EQ(step(kind, input), "");
    input.subscriptions.emplace_back();
    input.members.push_back({.id = "a", .subscription = 1});
    EXPECT_EQ(step(kind, input), "| ");
  }
}

TEST(Assignor, PreviousPartitionsThatDoNotExistAreDropped) {
  Input input = with_topics({2});
  Assignment previous{{id_of(0), {-1, 1, 2, INT32_MAX}}, {id_of(7), {0}}};
  input.members = {{.id = "a", .target = std::make_shared<const Assignment>(previous)}, {.id = "b"}};
  EXPECT_EQ(step(Kind::kUniform, input), "0:1 | 0:0 | ");
}

TEST(Assignor, UniformMemberKeepsItsLowestPartitionsInAnyOrderOfMembers) {
  Input input = with_topics({3});
  input.members.push_back({.id = "b"});
  EXPECT_EQ(step(Kind::kUniform, input), "0:0,1,2 | ");
  Input reversed = input;
  input.members.push_back({.id = "c"});
  EXPECT_EQ(step(Kind::kUniform, input), "0:0,1 | 0:2 | ");
  reversed.members.insert(reversed.members.begin(), {.id = "a"});
  EXPECT_EQ(step(Kind::kUniform, reversed), "0:2 | 0:0,1 | ");
}

TEST(Assignor, UniformIsValidBalancedAndSettledAfterEveryChange) {
  for (uint32_t seed = 0; seed < 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ChangingGroup group(seed, seed % 3 == 0);
    for (int change = 0; change < 10; ++change, group.change()) {
      step(Kind::kUniform, group.input);
      check_balance(group.input, check_owners(group.input));
      Targets again = assign(Kind::kUniform, group.input);
      for (size_t member = 0; member < again.size(); ++member) {
        EXPECT_EQ(again[member], group.input.members[member].target);
      }
    }
  }
}

TEST(Assignor, UniformMovesTheFewestPartitionsForEqualSubscriptions) {
  for (uint32_t seed = 0; seed < 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ChangingGroup group(seed, true);
    step(Kind::kUniform, group.input);
    Owners before = check_owners(group.input);
    group.join();
    step(Kind::kUniform, group.input);
    Owners joined = check_owners(group.input);
    size_t share = joined.size() / group.input.members.size();
    EXPECT_EQ(count_moves(before, joined), share);
    group.input.members.pop_back();
    step(Kind::kUniform, group.input);
    EXPECT_EQ(count_moves(joined, check_owners(group.input)), share);
  }
}

TEST(Assignor, UniformBalancesAlongAChainOfSubscriptions) {
  Input input = with_topics({20, 10});
  input.subscriptions.insert(input.subscriptions.end(), {{0}, {1}});
  input.members = {{.id = "a", .subscription = 1}, {.id = "b"}};
  step(Kind::kUniform, input);
  // The new member can take partitions only from b, which then has to take some from a.
  input.members.push_back({.id = "c", .subscription = 2});
  step(Kind::kUniform, input);
  std::vector<int> loads(3);
  for (const auto& [partition, owner] : check_owners(input)) ++loads[owner];
  EXPECT_LE(std::abs(loads[0] - loads[1]), 1);
  EXPECT_LE(std::abs(loads[1] - loads[2]), 1);
}

TEST(Assignor, UniformMovesFewPartitionsOfALargeGroupWithDifferentSubscriptions) {
  Input input = with_topics(std::vector<int32_t>(100, 100));
  input.subscriptions.emplace_back(input.subscriptions[0].begin(), input.subscriptions[0].begin() + 60);
  input.subscriptions.emplace_back(input.subscriptions[0].begin() + 40, input.subscriptions[0].end());
  for (uint32_t member = 0; member < 1000; ++member) input.members.push_back({.subscription = member % 3});
  step(Kind::kUniform, input);
  Owners before = check_owners(input);
  check_balance(input, before);
  input.members.push_back({.subscription = 1});
  step(Kind::kUniform, input);
  Owners after = check_owners(input);
  check_balance(input, after);
  EXPECT_LE(count_moves(before, after), 20U) << "the new member needs about 10 partitions";
}

TEST(Assignor, RangeOrdersStaticMembersFirstByInstanceId) {
  Input input = with_topics({6, 6, 2});
  input.members = {{.id = "b"}, {.id = "c", .instance_id = "y"}, {.id = "a"}, {.id = "d", .instance_id = "x"}};
  std::string expected = "0:5 1:5 | 0:2,3 1:2,3 2:1 | 0:4 1:4 | 0:0,1 1:0,1 2:0 | ";
  EXPECT_EQ(step(Kind::kRange, input), expected);
  input.members[1] = {.id = "0", .instance_id = "y"};
  EXPECT_EQ(step(Kind::kRange, input), expected);
}

TEST(Assignor, RangeDividesEachTopicAmongItsSubscribersInOrder) {
  for (uint32_t seed = 0; seed < 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ChangingGroup group(seed, seed % 3 == 0);
    const Input& input = group.input;
    for (int change = 0; change < 4; ++change, group.change()) {
      step(Kind::kRange, group.input);
      std::vector<size_t> order(input.members.size());
      std::iota(order.begin(), order.end(), 0);
      std::ranges::sort(order, {}, [&](size_t index) {
        const Member& member = input.members[index];
        return member.instance_id ? "0" + *member.instance_id : "1" + member.id;
      });
      Owners expected;
      for (uint32_t topic = 0; topic < input.topics.size(); ++topic) {
        std::vector<size_t> subscribers = order;
        std::erase_if(subscribers, [&](size_t index) {
          return !std::ranges::binary_search(input.subscriptions[input.members[index].subscription], topic);
        });
        auto size = static_cast<size_t>(input.topics[topic].partitions);
        int32_t next = 0;
        for (size_t rank = 0; rank < subscribers.size(); ++rank) {
          size_t share = size / subscribers.size() + (rank < size % subscribers.size() ? 1 : 0);
          for (; share > 0; --share) expected[{topic, next++}] = subscribers[rank];
        }
      }
      EXPECT_TRUE(check_owners(input) == expected);
    }
  }
}

}  // namespace
}  // namespace pelton::broker::assignor::assignor_test
