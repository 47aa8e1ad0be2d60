#include "broker/data/fetch/fetch_session.h"

#include <vector>

#include <gtest/gtest.h>

namespace pelton::broker::fetch_session_test {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;
constexpr size_t kMuch = 1'000'000;
constexpr FetchSessions::Bounds kRoom{10, kMuch};

SessionPartition partition(const char* topic, int32_t index) {
  SessionPartition made;
  made.topic = topic;
  made.index = index;
  return made;
}

TEST(FetchSessions, EpochsGoUpAndAreChecked) {
  FetchSessions sessions(kRoom, kRoom);
  auto session = sessions.create(42, 0, 1, 0);
  ASSERT_NE(session, nullptr);
  EXPECT_EQ(session->id, 42);
  proto::ErrorCode error{};
  EXPECT_NE(sessions.resume(42, 1, false, 0, error), nullptr);
  EXPECT_NE(sessions.resume(42, 2, false, 0, error), nullptr);
  EXPECT_EQ(sessions.resume(42, 2, false, 0, error), nullptr);
  EXPECT_EQ(error, proto::ErrorCode::kInvalidFetchSessionEpoch);
  EXPECT_EQ(sessions.resume(43, 1, false, 0, error), nullptr);
  EXPECT_EQ(error, proto::ErrorCode::kFetchSessionIdNotFound);
  EXPECT_EQ(sessions.resume(42, 3, true, 0, error), nullptr);
  EXPECT_EQ(error, proto::ErrorCode::kFetchSessionTopicIdError);
}

TEST(FetchSessions, EpochWrapsToOne) {
  FetchSessions sessions(kRoom, kRoom);
  auto session = sessions.create(7, 0, 1, 0);
  session->epoch = INT32_MAX;
  proto::ErrorCode error{};
  ASSERT_NE(sessions.resume(7, INT32_MAX, false, 0, error), nullptr);
  EXPECT_EQ(session->epoch, 1);
}

TEST(FetchSessions, IdsAreNeverZeroNorTaken) {
  FetchSessions sessions(kRoom, kRoom);
  EXPECT_EQ(sessions.create(0, 0, 1, 0)->id, 1);
  EXPECT_EQ(sessions.create(1, 0, 1, 0)->id, 2);
}

TEST(FetchSessions, OnlyAnIdleSessionIsEvicted) {
  FetchSessions sessions({2, kMuch}, {2, kMuch});
  sessions.create(1, 0, 1, 0);
  sessions.create(2, 50 * kSecond, 1, 0);
  EXPECT_EQ(sessions.create(3, 60 * kSecond, 1, 0), nullptr);
  EXPECT_NE(sessions.create(4, 121 * kSecond, 1, 0), nullptr);
  EXPECT_EQ(sessions.evictions(), 1u);
  proto::ErrorCode error{};
  EXPECT_EQ(sessions.resume(1, 1, false, 0, error), nullptr);
  EXPECT_NE(sessions.resume(2, 1, false, 0, error), nullptr);
}

TEST(FetchSessions, OneThatIsInUseIsNotHandedOver) {
  FetchSessions sessions(kRoom, kRoom);
  auto in_use = sessions.create(5, 0, 1, 0);
  EXPECT_EQ(sessions.take(5), nullptr);
  EXPECT_EQ(sessions.size(), 1u);
  in_use.reset();
  auto taken = sessions.take(5);
  ASSERT_NE(taken, nullptr);
  EXPECT_EQ(taken->id, 5);
  EXPECT_EQ(sessions.size(), 0u);
}

TEST(FetchSessions, OneThatMovesInIsKeptUpToTheTotal) {
  FetchSessions here({1, kMuch}, {2, kMuch}), elsewhere({1, kMuch}, {2, kMuch});
  here.create(1, 0, 1, 0)->add(partition("t", 0));
  elsewhere.create(5, 0, 1, 0)->add(partition("t", 1));
  here.put(elsewhere.take(5), kSecond);
  proto::ErrorCode error{};
  EXPECT_NE(here.resume(5, 1, false, kSecond, error), nullptr);
  EXPECT_EQ(here.create(6, kSecond, 1, 0), nullptr) << "the share is used up";
  elsewhere.create(7, 0, 1, 0);
  here.put(elsewhere.take(7), kSecond);
  EXPECT_EQ(here.size(), 2u);
  EXPECT_EQ(here.resume(7, 1, false, kSecond, error), nullptr);
}

TEST(FetchSessions, ALargerOneTakesTheSlotOfAnOldSmallerOne) {
  FetchSessions sessions({2, kMuch}, {2, kMuch});
  auto fill = [&](int32_t id, int partitions) {
    auto session = sessions.create(id, 0, static_cast<size_t>(partitions), 0);
    for (int i = 0; i < partitions; ++i) session->add(partition("t", i));
    EXPECT_TRUE(sessions.resized(*session));
  };
  fill(1, 3);
  fill(2, 2);
  proto::ErrorCode error{};
  auto use_both = [&](int32_t epoch, uint64_t now) {
    EXPECT_NE(sessions.resume(1, epoch, false, now, error), nullptr);
    EXPECT_NE(sessions.resume(2, epoch, false, now, error), nullptr);
  };
  use_both(1, 100 * kSecond);
  EXPECT_EQ(sessions.create(3, 100 * kSecond, 9, 0), nullptr) << "they are young";
  use_both(2, 121 * kSecond);
  EXPECT_EQ(sessions.create(3, 122 * kSecond, 1, 0), nullptr) << "it is the smallest";
  EXPECT_EQ(sessions.create(3, 122 * kSecond, 2, 0), nullptr) << "it is as small as the smallest";
  EXPECT_NE(sessions.create(3, 122 * kSecond, 3, 0), nullptr);
  EXPECT_TRUE(sessions.contains(1));
  EXPECT_FALSE(sessions.contains(2));
  EXPECT_EQ(sessions.evictions(), 1u);
  EXPECT_EQ(sessions.create(4, 123 * kSecond, 2, 0), nullptr) << "the new one is young, the other larger";
}

TEST(FetchSessions, AReplicaTakesTheSlotOfTheSmallestConsumerAndKeepsIt) {
  constexpr bool kReplica = true;
  FetchSessions sessions({2, kMuch}, kRoom);
  auto larger = sessions.create(1, 0, 1, 0);
  larger->add(partition("a", 0));
  ASSERT_TRUE(sessions.resized(*larger));
  ASSERT_NE(sessions.create(2, 0, 0, 0), nullptr);
  EXPECT_NE(sessions.create(3, 0, 0, 0, kReplica), nullptr);
  EXPECT_TRUE(sessions.contains(1) && !sessions.contains(2));
  EXPECT_NE(sessions.create(4, 0, 0, 0, kReplica), nullptr);
  EXPECT_EQ(sessions.create(5, 0, 100, 0, kReplica), nullptr) << "both are young";
  proto::ErrorCode error{};
  for (int32_t id : {3, 4}) ASSERT_NE(sessions.resume(id, 1, false, 200 * kSecond, error), nullptr);
  EXPECT_EQ(sessions.create(5, 200 * kSecond, 100, 0), nullptr) << "a larger consumer";
  EXPECT_NE(sessions.create(5, 200 * kSecond, 100, 0, kReplica), nullptr) << "a larger replica";
  EXPECT_NE(sessions.create(6, 400 * kSecond, 1, 0), nullptr) << "nobody uses them any more";
}

TEST(FetchSessions, ASessionThatGrowsBeyondTheShareIsClosed) {
  FetchSessions sessions({10, 10'000}, {10, 20'000});
  auto session = sessions.create(5, 0, 1, 0);
  session->add(partition("t", 0));
  EXPECT_TRUE(sessions.resized(*session));
  EXPECT_EQ(sessions.partitions(), 1u);
  EXPECT_EQ(sessions.bytes(), session->bytes());
  for (int i = 1; i < 100; ++i) session->add(partition("t", i));
  EXPECT_FALSE(sessions.resized(*session));
  EXPECT_FALSE(sessions.contains(5));
  EXPECT_EQ(sessions.bytes(), 0u);
  EXPECT_EQ(sessions.partitions(), 0u);
}

TEST(FetchSessions, BytesOfAllSessionsAreBounded) {
  FetchSessions sessions({100, 100'000}, {100, 100'000});
  EXPECT_EQ(sessions.create(1, 0, 1, 100'000), nullptr) << "never fits";
  std::string name(200, 'n');
  int32_t made = 0;
  while (auto session = sessions.create(static_cast<uint64_t>(made) + 1, 0, 10, 10 * session_partition_bytes(name))) {
    for (int i = 0; i < 10; ++i) session->add(partition(name.c_str(), i));
    if (!sessions.resized(*session)) break;
    ++made;
    ASSERT_LT(made, 100);
  }
  EXPECT_GT(made, 5);
  EXPECT_LE(sessions.bytes(), 100'000u);
  EXPECT_GE(sessions.bytes(), static_cast<size_t>(made) * 10 * 200) << "names are counted";
  // Those that nobody uses make room, as many as it takes.
  EXPECT_NE(sessions.create(500, 121 * kSecond, 100, 60'000), nullptr);
  EXPECT_GT(sessions.evictions(), 1u);
}

TEST(FetchSession, WhatIsForgottenIsFreeAgain) {
  FetchSession session;
  session.add(partition("t", 0));
  size_t before = session.bytes();
  std::string name(200, 'n');
  session.add(partition(name.c_str(), 1));
  EXPECT_GE(session.bytes(), before + 200);
  session.forget({name, {}, 1});
  EXPECT_EQ(session.bytes(), before);
  EXPECT_TRUE(has_topic_length(std::string(249, 'n')));
  EXPECT_FALSE(has_topic_length(std::string(250, 'n')));
}

TEST(FetchSession, OrderFollowsWhatWasGiven) {
  FetchSession session;
  for (int i = 0; i < 3; ++i) session.add(partition("t", i));
  session.move_to_end({"t", {}, 0});
  session.forget({"t", {}, 1});
  session.forget({"t", {}, 9});
  std::vector<int32_t> order;
  for (const auto& each : session.partitions()) order.push_back(each.index);
  EXPECT_EQ(order, std::vector<int32_t>({2, 0}));
  EXPECT_EQ(session.find({"t", {}, 1}), nullptr);
  EXPECT_NE(session.find({"t", {}, 2}), nullptr);
}

}  // namespace
}  // namespace pelton::broker::fetch_session_test
