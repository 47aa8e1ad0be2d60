// The assignors, the member metadata and the topic patterns of classic groups.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>

#include "client/group/assignors.h"
#include "client/group/topic_pattern.h"

namespace pelton::client::detail::classic_test {
namespace {

using Members = std::vector<Assignee>;

void add(Members& members, MemberSubscription subscription) {
  Assignee& member = members.emplace_back();
  member.id = std::to_string(100 + members.size());
  member.subscription = std::move(subscription);
}

std::string assigned(const Assignor& assignor, const PartitionCounts& counts, Members members) {
  run_assignor(assignor, counts, members);
  std::string text;
  for (const Assignee& member : members) {
    for (const auto& [topic, indexes] : member.assigned) {
      for (int32_t index : indexes) text += topic + std::to_string(index);
    }
    text += ";";
  }
  return text;
}

size_t size_of(const PartitionsByTopic& partitions) {
  size_t size = 0;
  for (const auto& entry : partitions) size += entry.second.size();
  return size;
}

// Runs one cooperative rebalance, and returns the number of revoked partitions.
size_t rebalance(const PartitionCounts& counts, Members& members) {
  run_assignor(kAssignors[2], counts, members);
  size_t revoked = 0;
  for (Assignee& member : members) {
    for (const auto& [topic, indexes] : member.subscription.owned) {
      auto kept = member.assigned.find(topic);
      for (int32_t index : indexes)
        revoked += kept == member.assigned.end() || std::ranges::count(kept->second, index) == 0;
    }
    member.subscription.owned = std::exchange(member.assigned, {});
  }
  return revoked;
}

TEST(ClassicAssignors, RangeAndRoundRobinPutStaticMembersFirst) {
  Members members;
  add(members, {{"a", "b", "missing"}});
  add(members, {{"a", "b"}});
  add(members, {{"b"}});
  members[2].instance_id = "static";
  PartitionCounts counts{{"a", 3}, {"b", 4}, {"unwanted", 1}};
  EXPECT_EQ(assigned(kAssignors[0], counts, members), "b0b1;a0a1b2;a2b3;");
  EXPECT_EQ(assigned(kAssignors[1], counts, members), "b1;a0a2b2;a1b0b3;");
}

TEST(ClassicAssignors, StickyResolvesConflictingClaims) {
  Members members;
  add(members, {{"a"}, {{"a", {0, 1, -1, 99}}}, 5});
  add(members, {{"a"}, {{"a", {1, 2}}}, 5});
  add(members, {{"a"}, {{"a", {0, 3}}}, 4});
  add(members, {{"b"}, {{"a", {4}}}, 5});
  EXPECT_EQ(assigned(kAssignors[2], {{"a", 5}}, members), "a0;a2;a3;;");
}

TEST(ClassicAssignors, StickyRevokesOnlyTheShareOfANewMember) {
  PartitionCounts counts{{"a", 50}, {"b", 7}, {"c", 3}};
  Members members;
  for (size_t size = 1; size <= 20; ++size) {
    add(members, {{"a", "b", "c"}});
    EXPECT_EQ(rebalance(counts, members), size == 1 ? 0 : 60 / size);
    EXPECT_EQ(rebalance(counts, members), 0U);
    EXPECT_EQ(size_of(members.back().subscription.owned), 60 / size);
  }
}

TEST(ClassicAssignors, StickySettlesWithDifferentSubscriptions) {
  for (uint32_t seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    PartitionCounts counts;
    size_t total = 0;
    for (const char* topic : {"a", "b", "c", "d"}) total += counts[topic] = 1 + random() % 12;
    Members members;
    add(members, {{"a", "b", "c", "d"}});
    while (members.size() < 8) {
      add(members, {});
      for (const auto& entry : counts) {
        if (random() % 2 == 0) members.back().subscription.topics.insert(entry.first);
      }
      for (int round = 0; rebalance(counts, members) > 0; ++round) ASSERT_LT(round, 4) << seed;
      size_t owned = 0;
      for (const Assignee& member : members) owned += size_of(member.subscription.owned);
      ASSERT_EQ(owned, total) << seed;
    }
  }
}

TEST(ClassicMetadata, ReadsOlderAndLaterVersions) {
  MemberSubscription subscription{{"a"}, {{"a", {1}}}, 7};
  std::vector<uint8_t> bytes = encode_member_subscription(subscription, "rack", true);
  for (int version : {1, 2, 3, 9}) {
    bytes[1] = static_cast<uint8_t>(version);
    EXPECT_TRUE(decode_member_subscription(bytes) == subscription) << version;
  }
  bytes.pop_back();
  EXPECT_FALSE(decode_member_subscription(bytes));
}

TEST(ClassicPattern, FollowsTheSyntaxOfRe2) {
  const char* rows[][3] = {
      {"a|b", "b", "ab"},
      {R"(a\.\d+)", "a.12", "ax12"},
      {R"((?:a\w)+?)", "a_a1", ""},
      {"(?i)ab", "AB", "abc"},
      {R"([a\-z]+)", "a-z", "b"},
      {"[a-c-_.]{4}", "b-_.", "b-_A"},
      {R"([^\d-]\W\D)", "a.b", "-.b"},
      {"[[:upper:]a-]+", "Aa-", "b"},
      {".*(^a$).*|.*(^b).*", "bc", "ab"},
  };
  for (auto [text, matching, other] : rows) {
    auto pattern = TopicPattern::compile(text);
    ASSERT_TRUE(pattern) << text;
    EXPECT_TRUE(pattern->matches(matching)) << text;
    EXPECT_FALSE(pattern->matches(other)) << text;
  }
  for (const char* text : {"(", "a)|(b", "[a", "a\\", "*", "(a)\\1", "\\pL", "(?!a)b", "[z-a]"}) {
    EXPECT_EQ(TopicPattern::compile(text).error().code(), ErrorCode::kInvalidRegularExpression) << text;
  }
}

}  // namespace
}  // namespace pelton::client::detail::classic_test
